# make         build/cofre and build/cofrectl: static, stripped, with unstripped copies beside them
# make SYSTEM_LIBS=1  the same, linked dynamically with the libraries that pkg-config finds: docs/building.md
# make deps    install or build what is missing (run by itself when something is)
# make package Debian packages, an archive and a Python wheel;  make install: the programs and the client library, below PREFIX
# make release packages, archives and an image for amd64 and arm64, with checksums and a list of what is linked in
# make up      three nodes, in containers or, without a Docker engine, as processes; make down undoes it
# make test    shows in minutes that cofre works, CHANGED=1 faster for what has changed;  make proof: every test;  tests/README.md has the parts

comma := ,
BUILD ?= build
# The compiler's .d files contain the path under which an object was built. Therefore BUILD is normalized.
override BUILD := $(patsubst $(CURDIR)/%,%,$(abspath $(BUILD)))
VERSION := $(shell cat VERSION)
# Each step prints a short line; V=1 prints the commands, -s nothing.
V ?= 0
Q := $(if $(filter 1,$(V)),,@)
SAY := $(if $(or $(filter 1,$(V)),$(findstring s,$(firstword -$(MAKEFLAGS)))),@:,@printf '  %-5s %s\n')
# CROSS=aarch64-linux-gnu builds for another architecture and needs a separate BUILD folder. For `package` and `install` HOST_BUILD names a build for this
# machine, whose programs print the help texts for the manual pages.
CROSS ?=
ifneq ($(CROSS),)
export CROSS
CC := $(CROSS)-gcc
AR := $(CROSS)-ar
else ifeq ($(origin CC),default)
CC := gcc
endif
STRIP := $(if $(CROSS),$(CROSS)-)strip
LD := $(if $(CROSS),$(CROSS)-)ld
OBJCOPY := $(if $(CROSS),$(CROSS)-)objcopy

# A build folder keeps its kind, so that a later `make install` needs no SYSTEM_LIBS.
SYSTEM_MK := $(BUILD)/deps/system.mk
SYSTEM := $(or $(filter-out 0,$(SYSTEM_LIBS)),$(wildcard $(SYSTEM_MK)))
UP := BUILD=$(BUILD) SYSTEM_LIBS=$(if $(SYSTEM),1) deploy/up.sh
# `all`, unless `make up` builds in Docker.
UP_GOAL := $(if $(filter up,$(MAKECMDGOALS)),$(shell $(UP) goal))
NO_BUILD_GOALS := help layers clean up down clean-data
ifneq ($(SYSTEM),)
ifneq ($(wildcard $(BUILD)/deps/.stamp),)
$(error $(BUILD) has a static build: add BUILD=build/system, or delete that folder)
endif
ifneq ($(filter package release,$(MAKECMDGOALS)),)
$(error packages and releases have the static programs; with SYSTEM_LIBS use make install DESTDIR=FOLDER)
endif
ifneq ($(filter-out $(NO_BUILD_GOALS),$(or $(MAKECMDGOALS),all) $(UP_GOAL)),)
include $(SYSTEM_MK)
endif
endif

# The layers of the node, bottom first, and the modules of each. A module is the folder node/LAYER/MODULE, or the layer's own folder if it has its name.
# It may include the public headers of base and of the modules in its USES_ line, which must precede it here.
LAYERS := base wire storage consensus state restore service proxy server

IN_base := base logfile pki pflag

IN_wire := proto pbjson net http1 httpclient h2 grpc gateway srv
USES_pbjson := proto
USES_httpclient := net http1
USES_grpc := net h2
USES_gateway := proto pbjson net grpc
USES_srv := net

IN_storage := wal kvdb snapshot mvcc v2entry
USES_mvcc := kvdb snapshot
USES_v2entry := proto

IN_consensus := raft health replica formation lifecycle peer witness
USES_health := proto raft
USES_replica := proto raft health
USES_formation := replica
USES_lifecycle := formation
USES_peer := proto net http1 raft snapshot
USES_witness := net httpclient raft

IN_state := auth lease watch apply
USES_auth := proto kvdb
USES_lease := proto kvdb
USES_watch := proto mvcc
USES_apply := proto v2entry mvcc lease auth kvdb

IN_restore := restore
USES_restore := proto v2entry snapshot kvdb mvcc wal raft replica lifecycle

IN_service := times callers load findings hooks audit api admin
USES_findings := proto
USES_hooks := proto mvcc watch
USES_audit := proto net logfile hooks
USES_api := proto net grpc kvdb snapshot mvcc lease auth watch apply replica times callers load findings hooks audit
USES_admin := net h2 grpc gateway

IN_proxy := proxy tcpproxy
USES_proxy := pki pflag proto net grpc gateway peer admin srv
USES_tcpproxy := pflag net srv

IN_server := config server
USES_config := net logfile
MODULES := $(foreach l,$(LAYERS),$(IN_$(l)))
USES_server := $(filter-out server,$(MODULES))
# Subfolders of the module server that are not modules themselves.
PARTS_server := start repair survey metrics

# The client: its library, backups, and the command line.
CLIENT_MODULES := client backup cli
USES_client := net h2 grpc proto snapshot
USES_backup := client grpc proto restore times
USES_cli := $(USES_client) client backup pflag pki restore srv times httpclient hooks

$(foreach l,$(LAYERS),$(foreach m,$(IN_$(l)),$(eval FOLDER_$(m) := node/$(l)$(if $(filter $(l),$(m)),,/$(m)))))
FOLDER_client := client/lib
FOLDER_backup := client/backup
FOLDER_cli := client/cli

# Warnings are errors only in builds for tests, because each new compiler has new ones.
export WERROR ?= $(if $(filter-out all libraries install package release up,$(MAKECMDGOALS)),$(if $(SYSTEM),,-Werror))
WARN := -Wall -Wextra $(WERROR) -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith -Wcast-qual \
        -Wvla -Wformat=2 -Wimplicit-fallthrough -Wno-unused-parameter -Wno-missing-field-initializers
# Search path of #include "raft/raft.h". With -I instead of -iquote, #include <err.h> would find base/err.h.
QUOTED := $(patsubst %,-iquote %,node $(LAYERS:%=node/%))
override CPPFLAGS += -D_GNU_SOURCE -DCOFRE_VERSION='"$(VERSION)"' $(QUOTED) -isystem $(BUILD)/gen -isystem $(BUILD)/deps/include -isystem $(BUILD)/gen/proto -Iclient -Iclient/include $(SYSTEM_CPPFLAGS)
HARDEN := $(shell CROSS=$(CROSS) deploy/deps.sh flags)
# The linker warns about functions that may load libraries at run time; ARCHITECTURE.md explains why this does not happen. The warnings are filtered here,
# because the linker's option against them also hides errors.
SHELL := /bin/bash
.SHELLFLAGS := -o pipefail -c
# With its default shell make runs simple commands directly, without starting a shell. This saves a tenth of the time to compile all files.
%.o: SHELL := /bin/sh
%.o: .SHELLFLAGS := -c
SIFT := 2>&1 | sed '/: in function /{N;/in statically linked applications/d}; /does not take linker garbage collection into account/d'
# The programs contain no absolute paths, so that builds of a commit are reproducible in any folder.
# With SYSTEM_LIBS, CFLAGS replace the default flags, because distributions have their own for hardening.
CFLAGS_rel := -std=gnu11 $(if $(and $(SYSTEM),$(CFLAGS)),,-O2 -g $(HARDEN)) -ffile-prefix-map=$(BUILD)=build -ffile-prefix-map=$(CURDIR)=. $(CFLAGS)
LDFLAGS_rel := $(if $(SYSTEM),,-static) $(if $(CROSS),-L$(BUILD)/deps/libc) -Wl,-z,relro,-z,now,-z,noexecstack -Wl,--gc-sections $(LDFLAGS)
# gold links these large programs in half the time.
GOLD := $(if $(shell command -v ld.gold),-fuse-ld=gold)
# For the shared client library.
CFLAGS_pic := $(CFLAGS_rel) -fPIC
CFLAGS_san := -std=gnu11 -O1 -g -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=undefined
LDFLAGS_san := -fsanitize=address,undefined $(GOLD)
CFLAGS_tsan := -std=gnu11 -O1 -g -fno-omit-frame-pointer -fsanitize=thread
LDFLAGS_tsan := -fsanitize=thread $(GOLD)
# Contains the injectable bugs of base/bug.h; only for the simulator.
CFLAGS_bug := $(CFLAGS_rel) -DCOFRE_BUGS
LDFLAGS_bug := $(LDFLAGS_rel)
# For libFuzzer. With trace-pc tests/fuzz/lib/lib.c counts the steps that an input causes. pointer-overflow is off, because clang, unlike gcc, reports
# NULL + 0, which an empty slice computes; AddressSanitizer reports reads through wrong pointers.
CC_fuzz := clang
PACKAGES_fuzz := packages-fuzz
CFLAGS_fuzz := -std=gnu11 -O1 -g -fno-omit-frame-pointer -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize=pointer-overflow \
               -fno-sanitize-recover=undefined -fsanitize-coverage=trace-pc
# clang gives these warnings for code that passes the corresponding checks of gcc.
WARN_fuzz := -Wno-cast-qual -Wno-format-nonliteral -Wno-implicit-fallthrough
WARN_rel := $(if $(findstring clang,$(CC)),$(WARN_fuzz))
WARN_pic := $(WARN_rel)
LDFLAGS_fuzz := -fsanitize=fuzzer,address,undefined -Wl,--wrap=__sanitizer_cov_trace_pc

# The static libcrypto of Debian 13 needs zlib and zstd.
CRYPTO := -lcrypto -lz -lzstd
NODE_LIBS := -L$(BUILD)/deps/lib -lnghttp2 -lprotobuf-c -llmdb -lmicrohttpd -ljansson -lyaml -lssl $(CRYPTO) \
             -lcrypt -l:libuv_a.a -lpthread -lm -ldl -lrt
CLIENT_LIBS := -L$(BUILD)/deps/lib -lnghttp2 -lprotobuf-c -llmdb -ljansson -lssl $(CRYPTO) -l:libuv_a.a -lpthread -lm -ldl -lrt
# cofrectl needs libcurl for HTTPS requests, for example to a store for backups, libmicrohttpd for its own metrics, and zstd for backups. No node links libcurl.
LIBS_backup := -lcurl -lmicrohttpd -lzstd
# libyaml is for files of keys and values.
LIBS_cli := $(LIBS_backup) -lyaml
CLI_LIBS := $(LIBS_cli) $(CLIENT_LIBS)
ifneq ($(SYSTEM),)
$(foreach v,NODE_LIBS CLIENT_LIBS CLI_LIBS,$(eval $(v) := $$(SYSTEM_LDLIBS)))
endif

PROTOS := $(wildcard $(FOLDER_proto)/*.proto)
GEN_H := $(patsubst $(FOLDER_proto)/%.proto,$(BUILD)/gen/proto/%.pb-c.h,$(PROTOS))
GEN_C := $(GEN_H:.h=.c)
FIELDS := $(BUILD)/gen/proto/fields.h

# closure(m): m and all modules that it may use, in any order, because archives are linked as a group
closure = $(sort $(1) $(foreach m,$(1),$(call closure,$(USES_$(m)))))

.PHONY: model all libraries install package release deps up down clean-data test proof test-programs proof-programs lint unit sim life sim-bugs sim-witness fuzz fuzz-seeds parsers e2e diff conformance tls tsan crash flips weather soak storm bench test-k8s layers clean help FORCE \
  $(addprefix packages-,test fuzz crash weather bench)
.DELETE_ON_ERROR:
.SECONDARY:
all: $(BUILD)/cofre $(BUILD)/cofrectl

help:
	@sed -n '1,7s/^# //p' Makefile

DEPS_STAMP := $(if $(SYSTEM),$(SYSTEM_MK),$(BUILD)/deps/.stamp)
DEPS := BUILD=$(BUILD) $(if $(SYSTEM),CC="$(CC)" deploy/deps.sh system,deploy/deps.sh)
$(DEPS_STAMP): deploy/deps.sh $(wildcard deploy/deps/*.sh)
	@$(DEPS)
deps:
	@$(DEPS)

# Additional packages of single suites, so that each target works alone on a new machine. If they cannot be installed, targets that need them to compile
# fail, and the others report the tests that they skip.
packages-fuzz packages-crash: packages-%: | $(DEPS_STAMP)
	@deploy/deps.sh $*
packages-test packages-weather packages-bench: packages-%: | $(DEPS_STAMP)
	@deploy/deps.sh $* || true
conformance diff tls tsan: | packages-test
weather: | packages-weather
bench soak: | packages-bench

$(BUILD)/gen/proto/%.pb-c.h $(BUILD)/gen/proto/%.pb-c.c: $(FOLDER_proto)/%.proto | $(DEPS_STAMP)
	@mkdir -p $(BUILD)/gen/proto
	$(SAY) PROTO $<
	$(Q)protoc-c -I $(FOLDER_proto) --c_out=$(BUILD)/gen/proto $< 2>&1 | sed '/protoc-c. is deprecated/d'

$(FIELDS): $(FOLDER_proto)/fields.awk $(PROTOS)
	@mkdir -p $(@D)
	$(SAY) AWK $@
	$(Q)awk -f $< $(patsubst %,$(FOLDER_proto)/%.proto,kv auth rpc internal lease lock election raft) >$@

# The names of components that --log-level accepts.
$(foreach f,rel pic san tsan bug fuzz,$(BUILD)/$(f)/node/base/log.o): CPPFLAGS += -DCOFRE_COMPONENTS='"$(sort $(LAYERS) $(MODULES))"'

# The commit that a node reports. The header changes only with it. A tree without git's files gets it by COMMIT=...
COMMIT ?= $(if $(wildcard .git),$(shell git rev-parse --short=12 HEAD 2>/dev/null))
$(BUILD)/gen/commit.h: FORCE
	@mkdir -p $(@D); echo '#define COFRE_COMMIT "$(or $(COMMIT),unknown)"' >$@.$$$$; cmp -s $@.$$$$ $@ && rm $@.$$$$ || mv $@.$$$$ $@
$(foreach f,rel san tsan bug fuzz,$(BUILD)/$(f)/node/server/config/version.o): $(BUILD)/gen/commit.h

# The files of the web console are compiled into the binary.
UI := $(BUILD)/gen/ui/files.h
$(UI): node/service/ui/pack.sh $(wildcard node/service/ui/*.html node/service/ui/*.css node/service/ui/*.js node/service/ui/*.svg)
	@mkdir -p $(@D)
	$(SAY) PACK $@
	$(Q)node/service/ui/pack.sh $(filter-out %.sh,$^) >$@
$(foreach f,rel san tsan bug fuzz,$(BUILD)/$(f)/node/service/admin/page.o): $(UI)

# One archive a module and flavour: $(BUILD)/rel/libraft.a, $(BUILD)/san/libraft.a ...
sources = $(filter-out node/server/main.c,$(wildcard $(FOLDER_$(1))/*.c $(PARTS_$(1):%=$(FOLDER_$(1))/%/*.c)))
define flavour
$(BUILD)/$(1)/%.o: %.c $(GEN_H) $(FIELDS) | $(DEPS_STAMP) $(PACKAGES_$(1))
	@mkdir -p $$(@D)
	$$(SAY) CC $$<
	$$(Q)$(or $(CC_$(1)),$$(CC)) $$(CPPFLAGS) $$(CFLAGS_$(1)) $$(WARN) $$(WARN_$(1)) -MMD -MP -c $$< -o $$@
$(BUILD)/$(1)/gen/%.o: $(BUILD)/gen/%.c $(GEN_H) | $(DEPS_STAMP) $(PACKAGES_$(1))
	@mkdir -p $$(@D)
	$$(SAY) CC $$<
	$$(Q)$(or $(CC_$(1)),$$(CC)) $$(CPPFLAGS) -I$(BUILD)/gen/proto $$(CFLAGS_$(1)) -c $$< -o $$@
$(foreach m,$(filter-out proto,$(MODULES)) $(CLIENT_MODULES),
$(BUILD)/$(1)/lib$(m).a: $(patsubst %.c,$(BUILD)/$(1)/%.o,$(call sources,$(m)))
	@mkdir -p $$(@D) && rm -f $$@ && $$(AR) rcs $$@ $$^
)
$(BUILD)/$(1)/libproto.a: $(patsubst $(BUILD)/gen/%.c,$(BUILD)/$(1)/gen/%.o,$(GEN_C)) $(patsubst %.c,$(BUILD)/$(1)/%.o,$(wildcard $(FOLDER_proto)/*.c))
	@mkdir -p $$(@D) && rm -f $$@ && $$(AR) rcs $$@ $$^
endef
$(foreach f,rel pic san tsan bug fuzz,$(eval $(call flavour,$(f))))
# For http1/. Empty where the system has a shared library.
LLHTTP := $(if $(findstring -lllhttp,$(SYSTEM_LDLIBS)),,$(BUILD)/deps/lib/libllhttp.a)

# $(call link,FLAVOUR,LIBRARIES): links the objects and archives among the prerequisites. WRAPPED names functions that an object replaces.
define link
@mkdir -p $(@D)
$(SAY) LINK $@
$(Q)$(or $(CC_$(1)),$(CC)) $(CFLAGS_$(1)) $(LDFLAGS_$(1)) $(MAP) $(WRAPPED:%=-Wl,--wrap=%) $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(2) -o $@ $(SIFT)
endef
archives = $(foreach m,$(sort $(call closure,$(2)) base),$(BUILD)/$(1)/lib$(m).a)

SONAME := libcofre.so.0
MAP :=
# The linker's map files list the linked objects of each library, for deploy/release/spdx.sh.
$(BUILD)/cofre.debug $(BUILD)/cofrectl.debug: private MAP = -Wl,-Map=$(@:.debug=.map)
# The versions of the machine's libraries, so that programs are linked again with newer ones.
$(BUILD)/linked: FORCE | $(DEPS_STAMP)
	@deploy/deps.sh linked >$@.$$$$; cmp -s $@.$$$$ $@ && rm $@.$$$$ || mv $@.$$$$ $@
FORCE:
$(BUILD)/cofre.debug: $(BUILD)/rel/node/server/main.o $(call archives,rel,server) $(LLHTTP) $(BUILD)/linked
	$(call link,rel,$(NODE_LIBS))
	@$(if $(SYSTEM),,BUILD=$(BUILD) deploy/deps.sh outdated || true)
$(BUILD)/cofrectl.debug: $(call archives,rel,cli) $(LLHTTP) $(BUILD)/linked
	$(call link,rel,$(CLI_LIBS))
# With SYSTEM_LIBS the symbols stay, because packagers split them off.
$(BUILD)/cofre $(BUILD)/cofrectl $(BUILD)/$(SONAME) $(BUILD)/wheel/$(SONAME): %: %.debug
	$(SAY) $(if $(SYSTEM),COPY,STRIP) $@
	$(Q)$(if $(SYSTEM),cp -f $< $@,$(STRIP) -s $< -o $@)
$(BUILD)/cofre.san: $(BUILD)/san/node/server/main.o $(call archives,san,server) $(LLHTTP)
	$(call link,san,$(NODE_LIBS))
$(BUILD)/cofre.tsan: $(BUILD)/tsan/node/server/main.o $(call archives,tsan,server) $(LLHTTP)
	$(call link,tsan,$(NODE_LIBS))

# The static client library: one object that exports only the names of cofre.h and includes all dependencies except OpenSSL; with SYSTEM_LIBS none.
INCLUDED := $(if $(SYSTEM),,nghttp2 protobuf-c uv_a z)
$(BUILD)/libcofre.a: $(call archives,rel,client) $(wildcard client/include/*.h)
	$(SAY) LINK $@
	$(Q)$(LD) -r --whole-archive $(filter %.a,$^) --no-whole-archive \
	    $(foreach n,$(INCLUDED),$$($(CC) -B$(BUILD)/deps/lib -print-file-name=lib$(n).a)) -o $(BUILD)/cofre-library.o
	$(Q)$(OBJCOPY) -w --keep-global-symbol='cofre_*' $(BUILD)/cofre-library.o
	$(Q)rm -f $@ && $(AR) rcs $@ $(BUILD)/cofre-library.o && rm $(BUILD)/cofre-library.o

# Debian compiles static libraries for programs (-fPIE). They can be linked into a shared library if it exports none of their names. The exception are
# variables of the C library, which they access directly: client/shared/outside.c defines replacements.
LENT := $(patsubst %,$(BUILD)/pic/lent/lib%.a,$(INCLUDED))
LENT_TLS := $(patsubst %,$(BUILD)/pic/lent/lib%.a,ssl crypto zstd)
$(LENT) $(LENT_TLS): $(BUILD)/pic/lent/%: | $(DEPS_STAMP)
	@mkdir -p $(@D)
	$(Q)$(OBJCOPY) $(foreach n,environ in6addr_any stderr stdin,--redefine-sym $(n)=outside_$(n)) \
	    $$($(CC) -B$(BUILD)/deps/lib -print-file-name=$*) $@
SHARED := $(BUILD)/pic/libclient.a $(if $(SYSTEM),,$(BUILD)/pic/client/shared/outside.o) $(filter-out %/libclient.a,$(call archives,pic,client)) $(LENT) client/cofre.map
# $(call link_shared,LIBRARIES)
define link_shared
@mkdir -p $(@D)
$(SAY) LINK $@
$(Q)$(CC) $(CFLAGS) $(LDFLAGS) -shared -Wl,-soname,$(SONAME) -Wl,--version-script=client/cofre.map -Wl,-z,defs,-z,text,-z,relro,-z,now,-z,noexecstack,--gc-sections \
    -Wl,--whole-archive $< -Wl,--no-whole-archive $(filter %.o,$^) -Wl,--start-group $(filter-out $<,$(filter %.a,$^)) -Wl,--end-group \
    -L$(BUILD)/deps/lib $(1) -o $@
endef
$(BUILD)/$(SONAME).debug: $(SHARED)
	$(call link_shared,$(or $(SYSTEM_LDLIBS),-l:libssl.so.3 -l:libcrypto.so.3))
# The library in Python's wheel includes OpenSSL, because the target system may have another version.
$(BUILD)/wheel/$(SONAME).debug: $(SHARED) $(BUILD)/pic/client/shared/alone.o $(LENT_TLS)
	$(call link_shared)

$(BUILD)/threads.tsan: $(BUILD)/tsan/tests/library/threads.o $(call archives,tsan,client)
	$(call link,tsan,$(CLIENT_LIBS))

PREFIX ?= /usr/local
LIBDIR ?= $(PREFIX)/lib
# The module path of Debian's Python; below /usr/local it contains the version.
PYTHON_DIR ?= $(PREFIX)/lib/$(if $(filter /usr/local,$(PREFIX)),$(shell /usr/bin/python3 -c 'import sys; print("python%d.%d" % sys.version_info[:2])' 2>/dev/null || echo python3),python3)/dist-packages
LIBRARIES := $(BUILD)/libcofre.a $(BUILD)/$(SONAME)
libraries: $(LIBRARIES) $(if $(SYSTEM),,$(BUILD)/wheel/$(SONAME))
install: all $(LIBRARIES)
	$(Q)BUILD=$(BUILD) $(if $(SYSTEM),KIT_SHELL=/bin/sh) deploy/release/install.sh "$(DESTDIR)" $(PREFIX)
	$(Q)BUILD=$(or $(HOST_BUILD),$(BUILD)) deploy/release/manuals.sh $(BUILD)/share
	$(Q)deploy/release/manuals_library.sh $(BUILD)/share/man/man3
	$(Q)install -d $(DESTDIR)$(PREFIX)/share && cp -R $(BUILD)/share/. $(DESTDIR)$(PREFIX)/share
	$(Q)install -d $(DESTDIR)$(PREFIX)/include $(DESTDIR)$(LIBDIR)/pkgconfig
	$(Q)install -m 644 client/include/*.h $(DESTDIR)$(PREFIX)/include
	$(Q)install -m 644 $(LIBRARIES) $(DESTDIR)$(LIBDIR)
	$(Q)ln -sf $(SONAME) $(DESTDIR)$(LIBDIR)/libcofre.so
	$(Q)sed -e 's|@PREFIX@|$(PREFIX)|; s|@LIBDIR@|$(patsubst $(PREFIX)/%,$${prefix}/%,$(LIBDIR))|; s|@PRIVATE@|$(SYSTEM_CLIENT_LDLIBS)|' \
	    -e 's|@VERSION@|$(VERSION)|; s|@RPATH@|$(if $(filter /usr,$(PREFIX)),,-Wl$(comma)-rpath$(comma)$${libdir} )|' client/cofre.pc.in \
	    >$(DESTDIR)$(LIBDIR)/pkgconfig/cofre.pc
	$(Q)install -d "$(DESTDIR)$(PYTHON_DIR)/cofre"
	$(Q)install -m 644 client/python/cofre/*.py client/python/cofre/py.typed "$(DESTDIR)$(PYTHON_DIR)/cofre"
# For hosts without this checkout: Debian packages, an archive, and a wheel for Python.
package: all libraries
	@BUILD=$(BUILD) deploy/release/package.sh
	@BUILD=$(BUILD) deploy/release/package_library.sh
release:
	@BUILD=$(BUILD) deploy/release/release.sh

$(BUILD)/deps/lib/libllhttp.a: | $(DEPS_STAMP)
	@test -f $@

# Unit tests: tests/unit/<module>/test_<file>.c, cmocka, under ASan and UBSan. make unit-raft runs one module's.
UNIT_MODULES := $(notdir $(patsubst %/,%,$(dir $(wildcard tests/unit/*/test_*.c))))
UNIT_MODULES := $(sort $(UNIT_MODULES))
define unit_rules
$(BUILD)/san/tests/unit/$(1)/%: $(BUILD)/san/tests/unit/$(1)/%.o $(call archives,san,$(1)) | $(LLHTTP)
	$$(call link,san,-lcmocka $(LLHTTP) $(LIBS_$(1)) $$(NODE_LIBS))
UNIT_BIN_$(1) := $(patsubst %.c,$(BUILD)/san/%,$(wildcard tests/unit/$(1)/test_*.c))
.PHONY: unit-$(1)
unit-$(1): $$(UNIT_BIN_$(1))
	@BUILD=$(abspath $(BUILD)) tests/unit.sh $$^
endef
$(foreach m,$(UNIT_MODULES),$(eval $(call unit_rules,$(m))))
# Libraries of test code that all tests of a module use.
$(BUILD)/san/tests/unit/raft/libcluster.a: $(BUILD)/san/tests/unit/raft/cluster.o
	@rm -f $@ && $(AR) rcs $@ $^
$(UNIT_BIN_raft): $(BUILD)/san/tests/unit/raft/libcluster.a
$(BUILD)/san/tests/unit/raft/test_scenario.o: CPPFLAGS += -DSCENARIO_DIR='"$(CURDIR)/tests/unit/raft/scenarios"'
$(BUILD)/san/tests/unit/backup/test_model: private WRAPPED := time
$(BUILD)/san/tests/unit/kvdb/test_ahead: private WRAPPED := machine_page_bytes madvise
$(BUILD)/san/tests/unit/server/test_hooks: private WRAPPED := hooks_new replica_read replica_status httpclient_send
$(BUILD)/san/tests/unit/kvdb/test_defrag: private WRAPPED := kvdb_find_map
$(BUILD)/san/tests/unit/peer/test_snapshot: private WRAPPED := statvfs
# make unit UNIT="raft wal" runs those of two modules.
UNIT ?= $(UNIT_MODULES)
unit: $(foreach m,$(UNIT),$(UNIT_BIN_$(m)))
	@BUILD=$(abspath $(BUILD)) tests/unit.sh $^

# The simulator of whole clusters: make sim RUNS=n SEED=first. sim-bugs verifies that it detects injected bugs.
RUNS ?= 2000
SEED ?= 1
JOBS ?= $(shell nproc)
FLIPS ?= 1000
SIM_SERVER := replica_callbacks conf store flush_rule committed health witness witness_upkeep start/boot_log start/boot_replica snapshot_in snapshot_out repair/mend_help
SIM_MODULES := formation proto net http1 raft health replica wal snapshot kvdb mvcc lease auth watch apply peer witness
define simulator
$(BUILD)/sim.$(1): $(patsubst %.c,$(BUILD)/$(1)/%.o,$(wildcard tests/sim/*.c)) $(SIM_SERVER:%=$(BUILD)/$(1)/node/server/%.o) $(call archives,$(1),$(SIM_MODULES)) | $(LLHTTP)
	$$(call link,$(1),$(LLHTTP) $$(NODE_LIBS))
endef
$(foreach f,rel san bug,$(eval $(call simulator,$(f))))
sim: $(BUILD)/sim.rel $(BUILD)/sim.san
	@tests/sim.sh runs sim $(BUILD) $(RUNS) $(SEED) $(JOBS)
sim-bugs: $(BUILD)/sim.bug $(BUILD)/life.bug $(BUILD)/witness_runs
	@tests/sim.sh bugs $(BUILD) $(JOBS)
# The simulator of a cluster's whole life, which runs all of server/: make life RUNS=n SEED=first. REPLACES(name) in its files replaces a function.
define life_simulator
$(BUILD)/life.$(1): private WRAPPED := $(shell sed -n 's/^REPLACES(\(.*\));$$/\1/p' /dev/null $(wildcard tests/life/*.c))
$(BUILD)/life.$(1): $(patsubst %.c,$(BUILD)/$(1)/%.o,$(wildcard tests/life/*.c)) $(call archives,$(1),server) | $(LLHTTP)
	$$(call link,$(1),$(LLHTTP) $$(NODE_LIBS))
endef
$(foreach f,rel san bug,$(eval $(call life_simulator,$(f))))
life: $(BUILD)/life.rel $(BUILD)/life.san
	@tests/sim.sh runs life $(BUILD) $(RUNS) $(SEED) $(JOBS)
# Raft alone with a witness: a unit test without the sanitizers, with the injectable bugs. cmocka has no static library.
$(BUILD)/witness_runs: private LDFLAGS_bug :=
$(BUILD)/witness_runs: $(patsubst %,$(BUILD)/bug/tests/unit/raft/%.o,test_witness_runs cluster) $(call archives,bug,raft)
	$(call link,bug,-lcmocka -lpthread -lm)
sim-witness: $(BUILD)/witness_runs
	@WITNESS_RUNS=$(RUNS) WITNESS_SEED=$(SEED) $<

# Fuzzing: tests/fuzz/NAME.c is a target. FUZZ_NAME lists the modules that it links, WITH_NAME files of tests/fuzz/lib, WRAP_NAME functions that it replaces. make fuzz TIME=seconds for each; TARGETS='wal json' runs two.
FUZZ_age := backup
FUZZ_audit := audit
FUZZ_changes := backup
FUZZ_cofrectl := cli
WRAP_cofrectl := cli_exit pflag_init pflag_release
FUZZ_config := config
FUZZ_dns := srv
FUZZ_etcd_log := restore
FUZZ_grpc_client := grpc
WITH_grpc_client := wire frames
FUZZ_grpc_frame := grpc
FUZZ_grpc_server := grpc
WITH_grpc_server := wire frames
FUZZ_snapshot := snapshot
WITH_snapshot := small_snapshot
FUZZ_json := pbjson
FUZZ_key := gateway
FUZZ_host_report := formation
FUZZ_lifecycle := lifecycle
FUZZ_members := replica
FUZZ_name_space := proxy
FUZZ_peer_frame := peer
FUZZ_http1 := http1
FUZZ_httpclient := httpclient
FUZZ_pairs := cli
FUZZ_pem := pki
FUZZ_registry := proxy
FUZZ_request := api pbjson
FUZZ_s3 := backup
FUZZ_s3_credentials := base
FUZZ_store := mvcc auth lease
WITH_store := small_snapshot
FUZZ_token := auth
FUZZ_wal := wal
FUZZ_websocket := admin
TARGETS ?= $(patsubst tests/fuzz/%.c,%,$(wildcard tests/fuzz/*.c))
TIME ?=
# $(call fuzz_rules,TARGET,FLAVOUR,PROGRAM,ITS OTHER FILE)
define fuzz_rules
$(3): private WRAPPED := $(WRAP_$(1))
$(3): $(patsubst %,$(BUILD)/$(2)/tests/fuzz/%.o,$(1) lib/lib $(4) $(WITH_$(1):%=lib/%)) $(call archives,$(2),$(FUZZ_$(1))) | $(LLHTTP)
	$$(call link,$(2),$(LLHTTP) $(foreach m,$(FUZZ_$(1)),$(LIBS_$(m))) $$(NODE_LIBS))
endef
$(foreach t,$(TARGETS),$(eval $(call fuzz_rules,$(t),fuzz,$(BUILD)/fuzz/$(t))))
$(foreach t,$(TARGETS),$(eval $(call fuzz_rules,$(t),san,$(BUILD)/san/parse/$(t),lib/replay)))
$(BUILD)/fuzz/tests/fuzz/%.o $(BUILD)/san/tests/fuzz/%.o: CPPFLAGS += -Itests/fuzz
fuzz: $(TARGETS:%=$(BUILD)/fuzz/%)
	@tests/fuzz.sh run $(BUILD) "$(TIME)" $(JOBS) $(TARGETS)
# Runs the fuzz targets once on their seeds, without clang and without generating inputs.
parsers: $(TARGETS:%=$(BUILD)/san/parse/%)
	@tests/fuzz.sh parse $(BUILD) $(TARGETS)
# Writes those seeds that cofre's encoders generate.
fuzz-seeds: $(TARGETS:%=$(BUILD)/fuzz/%)
	@tests/fuzz.sh seeds $(BUILD) $(TARGETS)

up: $(UP_GOAL)
	@$(UP) up
down clean-data:
	@BUILD=$(BUILD) deploy/up.sh $@
test proof:
	@BUILD=$(BUILD) tests/all.sh $@
FAULT_PROGRAMS := $(BUILD)/faults/slow_disk $(BUILD)/faults/far_link
# All programs that the suites of `make test` and `make proof` run. They are built first, so that parallel suites do not build anything.
test-programs: all libraries $(foreach m,$(UNIT),$(UNIT_BIN_$(m))) $(TARGETS:%=$(BUILD)/san/parse/%) $(BUILD)/sim.rel $(BUILD)/sim.san $(BUILD)/life.rel \
  $(patsubst %,$(BUILD)/conformance/%,reads watch bursts unread table rights) $(BUILD)/crash/flips
proof-programs: test-programs $(BUILD)/threads.tsan $(TARGETS:%=$(BUILD)/fuzz/%) $(BUILD)/sim.bug $(BUILD)/life.bug $(BUILD)/life.san $(BUILD)/faults/witness_contract $(BUILD)/witness_runs $(BUILD)/cofre.tsan $(BUILD)/races $(BUILD)/diff \
  $(addprefix $(BUILD)/tls/,probe hold silent) $(addprefix $(BUILD)/crash/,cofre steps cuts disk) $(BUILD)/weather/cofre $(BUILD)/weather/clients \
  $(BUILD)/bench/load $(BUILD)/bench/steady $(FAULT_PROGRAMS)
# Programs that make a disk slow and a network distant.
$(FAULT_PROGRAMS): $(BUILD)/faults/%: $(BUILD)/rel/tests/faults/%.o $(BUILD)/rel/libbase.a
	$(call link,rel,-lpthread)
$(BUILD)/faults/witness_contract: private WRAPPED := link
$(BUILD)/faults/witness_contract: $(BUILD)/rel/tests/faults/witness_contract.o $(call archives,rel,witness) | $(LLHTTP)
	$(call link,rel,$(LLHTTP) $(NODE_LIBS))
lint:
	@deploy/deps.sh test || true
	@BUILD=$(BUILD) tests/lint.sh
e2e: all $(BUILD)/tls/hold $(BUILD)/tls/silent $(BUILD)/bench/steady $(FAULT_PROGRAMS)
	@BUILD=$(BUILD) tests/e2e.sh
test-k8s: all
	@BUILD=$(BUILD) tests/k8s.sh
# Restarts servers under programs with the client library. make storm RESTARTS=n
storm: all libraries
	@BUILD=$(BUILD) RESTARTS=$(or $(RESTARTS),1000) tests/e2e.sh tests/e2e/81_storm.bats
# For tests/lint.sh: the folder of each module, its name, and the modules whose public headers it may include.
layers:
	@$(foreach m,$(MODULES) $(CLIENT_MODULES),echo '$(FOLDER_$(m)) $(m): $(sort base $(USES_$(m)))';)

# Searches all states of the models in tests/model. make model TERMS=5 ENTRIES=4 takes a minute and 2 GB.
model:
	@TERMS=$(TERMS) ENTRIES=$(ENTRIES) tests/model.sh

# Runs nodes under ThreadSanitizer.
$(BUILD)/races: tests/races/canary.c
	$(SAY) LINK $@
	$(Q)$(CC) $(CFLAGS_tsan) $(WARN) $< $(LDFLAGS_tsan) -o $@
tsan: all $(BUILD)/cofre.tsan $(BUILD)/races $(patsubst %,$(BUILD)/conformance/%,reads table rights)
	@BUILD=$(abspath $(BUILD)) tests/races/races.sh

# Lets one file operation of a node fail, starts the node again and checks its data. make crash tries each operation, FAULTS=n a random sample by
# SEED.
$(BUILD)/crash/cofre: private WRAPPED := open openat __openat_2 write pwrite pwritev fsync fdatasync ftruncate fallocate \
  rename renameat unlink unlinkat mkdir wal_open wal_create
$(BUILD)/crash/cofre: $(BUILD)/rel/node/server/main.o $(patsubst %,$(BUILD)/rel/tests/crash/%.o,faults kinds) $(call archives,rel,server) $(LLHTTP)
	$(call link,rel,$(NODE_LIBS))
$(BUILD)/crash/steps $(BUILD)/crash/cuts: $(BUILD)/crash/%: $(patsubst %,$(BUILD)/rel/tests/crash/%.o,run history kinds) $(BUILD)/rel/tests/crash/%.o $(call archives,rel,client)
	$(call link,rel,$(CLIENT_LIBS))
$(BUILD)/crash/flips: $(BUILD)/rel/tests/crash/flips.o $(call archives,rel,server) $(LLHTTP)
	$(call link,rel,$(NODE_LIBS))
$(BUILD)/rel/tests/crash/disk.o: | packages-crash
$(BUILD)/crash/disk: $(BUILD)/rel/tests/crash/disk.o
	@mkdir -p $(@D)
	$(SAY) LINK $@
	$(Q)$(CC) $< -lfuse3 -o $@
crash: $(addprefix $(BUILD)/crash/,cofre steps cuts disk flips)
	@BUILD=$(abspath $(BUILD)) tests/crash/crash.sh "$(FAULTS)" $(SEED) $(JOBS)

# Damages a store and a log in FLIPS random ways: each read must return the correct data or an error. SEED=n selects other damages
flips: $(BUILD)/crash/flips
	@BUILD=$(abspath $(BUILD)) tests/crash/flips.sh $(FLIPS) $(SEED) $(JOBS)

# Runs clusters of cofre and etcd members with random failures and checks the history that their clients recorded. make weather MINUTES=n SEED=first
MINUTES ?= 3
$(BUILD)/weather/cofre: private WRAPPED := clock_gettime
$(BUILD)/weather/cofre: $(BUILD)/rel/node/server/main.o $(BUILD)/rel/tests/weather/clock.o $(call archives,rel,server) $(LLHTTP)
	$(call link,rel,$(NODE_LIBS))
$(BUILD)/weather/clients: $(patsubst %,$(BUILD)/rel/tests/weather/%.o,clients sessions urls target check spoil) $(call archives,rel,client httpclient) $(LLHTTP)
	$(call link,rel,$(CLIENT_LIBS))
weather: all $(BUILD)/faults/slow_disk $(BUILD)/weather/cofre $(BUILD)/weather/clients
	@BUILD=$(abspath $(BUILD)) tests/weather/weather.sh $(MINUTES) $(SEED) $(ONLY)

# Benchmark: programs and the script that runs them beside etcd.
BENCH_METERED := $(addprefix $(BUILD)/bench/,beside calls connections fanout keepalive kubernetes large steady stream)
$(BENCH_METERED): $(BUILD)/rel/tests/bench/meter.o
$(BUILD)/bench/kubernetes: $(patsubst %,$(BUILD)/rel/tests/bench/kube_%.o,compact store watch)
$(BUILD)/bench/load $(BUILD)/bench/gap $(BENCH_METERED): $(BUILD)/bench/%: $(BUILD)/rel/tests/bench/%.o $(call archives,rel,grpc proto)
	$(call link,rel,$(CLIENT_LIBS))
$(BUILD)/bench/mvcc_store: $(BUILD)/rel/tests/bench/mvcc_store.o $(call archives,rel,mvcc)
	$(call link,rel,-llmdb $(CRYPTO) -lpthread)
$(BUILD)/bench/%: $(BUILD)/rel/tests/bench/%.o
	$(call link,rel,-lnghttp2)
bench: all $(FAULT_PROGRAMS) $(addprefix $(BUILD)/bench/,floor body load gap free_port) $(BENCH_METERED)
	@BUILD=$(abspath $(BUILD)) tests/bench/bench.sh $(BENCH)
# Measures memory, files and disk of one node during 10 million calls, 100,000 connections and 1,000 defragmentations.
soak: all $(addprefix $(BUILD)/bench/,load calls free_port)
	@BUILD=$(abspath $(BUILD)) tests/bench/soak.sh $(or $(CALLS),10000000) $(or $(ROUNDS),1000)

# Differential test: sends the same random calls to etcd and cofre and compares all answers. make diff RUNS=n SEED=first
DIFF_C := $(wildcard tests/diff/*.c)
$(BUILD)/diff: $(patsubst %.c,$(BUILD)/rel/%.o,$(DIFF_C)) $(call archives,rel,grpc proto)
	$(call link,rel,$(CLIENT_LIBS))
$(BUILD)/diff.san: $(patsubst %.c,$(BUILD)/san/%.o,$(DIFF_C)) $(call archives,san,grpc proto)
	$(call link,san,$(CLIENT_LIBS))
diff: all $(BUILD)/diff
	@BUILD=$(abspath $(BUILD)) tests/diff/diff.sh $(RUNS) $(SEED)

# Conformance tests: each rule of the API is a row (tests/conformance/table.h describes the format). The rows also run against etcd, which verifies the
# rows themselves. ROWS=text selects the rows with this text.
$(BUILD)/conformance/%: $(BUILD)/rel/tests/conformance/%.o $(call archives,rel,grpc proto)
	$(call link,rel,$(CLIENT_LIBS))
TABLE_C := $(filter-out $(patsubst %,tests/conformance/%.c,reads watch bursts unread table rights),$(wildcard tests/conformance/*.c))
$(BUILD)/conformance/table $(BUILD)/conformance/rights: $(patsubst %.c,$(BUILD)/rel/%.o,$(TABLE_C) $(patsubst %,tests/diff/%.c,side message rules proxy users))
$(BUILD)/rel/tests/conformance/%.o: CPPFLAGS += -I.
conformance: all $(patsubst %,$(BUILD)/conformance/%,reads watch bursts unread table rights)
	@BUILD=$(abspath $(BUILD)) tests/conformance/conformance.sh

# Checks which clients each TLS listener accepts, for cofre and for etcd. ROWS=text selects the rows with this text.
$(BUILD)/tls/probe $(BUILD)/tls/silent: $(BUILD)/tls/%: $(BUILD)/rel/tests/tls/%.o
	$(call link,rel,-lssl $(CRYPTO) -ldl -lpthread)
$(BUILD)/tls/hold: $(BUILD)/rel/tests/tls/hold.o $(call archives,rel,grpc proto)
	$(call link,rel,$(CLIENT_LIBS))
tls: all $(BUILD)/tls/probe
	@BUILD=$(abspath $(BUILD)) tests/tls/matrix.sh "$(ROWS)"

clean:
	rm -rf $(BUILD)/rel $(BUILD)/san $(BUILD)/tsan $(BUILD)/fuzz $(BUILD)/gen $(BUILD)/cofre* 

-include $(shell find $(BUILD)/rel $(BUILD)/pic $(BUILD)/san $(BUILD)/tsan $(BUILD)/bug $(BUILD)/fuzz -name '*.d' 2>/dev/null)
