# make         build static, stripped build/cofre and build/cofrectl, with unstripped copies next to them
# make FEATURES="gateway console"  build with only these features from node/features; FEATURES= builds the minimal node
# make SYSTEM_LIBS=1  link dynamically against the system libraries that pkg-config finds; see docs/guides/building.md
# make deps    install or build missing dependencies (runs automatically when needed)
# make package build Debian packages, a tarball and a Python wheel;  make install: install the binaries and the client library under PREFIX;  make uninstall: remove them
# make release build packages, tarballs and an image for amd64 and arm64, with checksums and a software bill of materials;  make publish REGISTRY=HOST/PATH: also push the image and the chart
# make up      start three nodes in containers, or as local processes if Docker is not available;  make down: stop them
# make test    run the main tests in a few minutes (CHANGED=1 tests only what has changed);  make gate: all that a release needs;  make proof: every test;  see tests/README.md

comma := ,
BUILD ?= build
# The compiler's .d files contain the path under which an object was built. Therefore BUILD is normalized.
override BUILD := $(patsubst $(CURDIR)/%,%,$(abspath $(BUILD)))
VERSION := $(shell cat VERSION)
# Each step prints a short line; V=1 prints the full commands, and -s prints nothing.
V ?= 0
Q := $(if $(filter 1,$(V)),,@)
SAY := $(if $(or $(filter 1,$(V)),$(findstring s,$(firstword -$(MAKEFLAGS)))),@:,@printf '  %-5s %s\n')
# CROSS=aarch64-linux-gnu builds for another architecture and needs a separate BUILD directory. For `package` and `install`, set HOST_BUILD to a native build,
# whose help output is used to generate the man pages.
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

# A build directory remembers how it was configured, so a later `make install` does not need SYSTEM_LIBS.
SYSTEM_MK := $(BUILD)/deps/system.mk
SYSTEM := $(or $(filter-out 0,$(SYSTEM_LIBS)),$(wildcard $(SYSTEM_MK)))
UP = BUILD=$(BUILD) SYSTEM_LIBS=$(if $(SYSTEM),1) COFRE_FEATURES='$(FEATURES)' deploy/up.sh
# `all`, unless `make up` builds in Docker.
UP_GOAL := $(if $(filter up,$(MAKECMDGOALS)),$(shell $(UP) goal))
NO_BUILD_GOALS := help layers parts affected-tests clean up down clean-data uninstall
ifneq ($(SYSTEM),)
ifneq ($(wildcard $(BUILD)/deps/.stamp),)
$(error $(BUILD) contains a static build: add BUILD=build/system, or delete that directory)
endif
ifneq ($(filter package release publish,$(MAKECMDGOALS)),)
$(error packages and releases require static binaries; with SYSTEM_LIBS, use make install DESTDIR=DIR)
endif
ifneq ($(filter-out $(NO_BUILD_GOALS),$(or $(MAKECMDGOALS),all) $(UP_GOAL)),)
include $(SYSTEM_MK)
endif
endif

.DEFAULT_GOAL := all
FLAVOURS := rel pic san tsan bug fuzz cover

# The features of the node, in initialization order. Each is a directory in node/features, whose README.md explains them.
ALL_FEATURES := audit discovery gateway console load proxy search sharing takeover timeline webhooks witness
# It can be set only on the command line, because Gentoo builds have a variable of this name in their environment.
FEATURES := $(ALL_FEATURES)
include $(wildcard node/features/*/feature.mk)
ifneq ($(filter-out $(ALL_FEATURES),$(FEATURES)),)
$(error unknown feature $(filter-out $(ALL_FEATURES),$(FEATURES)); valid features are: $(ALL_FEATURES))
endif
$(foreach f,$(FEATURES),$(if $(filter-out $(FEATURES),$(NEEDS_$(f))),$(error feature $(f) requires $(NEEDS_$(f)); add it to FEATURES)))

# The layers of the node, bottom first, and the modules of each. A module lives in node/LAYER/MODULE, or in node/LAYER if it is named after its layer.
# It may include the public headers of base and of the modules in its USES_ line, which must precede it here.
LAYERS := base wire storage consensus state api server features

IN_base := base logfile pki pflag times
PARTS_base := admission

IN_wire := proto pbjson net http1 httpclient h2 grpc srv s3
USES_pbjson := proto
USES_httpclient := net http1
USES_grpc := net h2
USES_srv := net

IN_storage := wal kvdb snapshot mvcc v2entry notes flush_rule
USES_mvcc := kvdb snapshot
USES_v2entry := proto
USES_notes := net

IN_consensus := lineage raft health replica formation lifecycle member findings peer
USES_raft := lineage
USES_health := proto raft
USES_replica := proto raft health
USES_formation := lineage replica
USES_lifecycle := formation
USES_member := lifecycle
USES_findings := proto replica
USES_peer := proto net http1 raft snapshot

IN_state := auth authfile lease watch quota limit apply datadir hookdef
USES_auth := proto kvdb
USES_authfile := proto auth
USES_lease := proto kvdb
USES_watch := proto mvcc
USES_limit := proto kvdb mvcc auth lease quota
USES_apply := proto v2entry mvcc lease auth limit kvdb
USES_datadir := proto wal kvdb snapshot mvcc v2entry raft replica lifecycle
# Modules that a feature shares with cofrectl. They log nothing, and a node links them only with that feature.
SHARES_takeover := datadir
SHARES_webhooks := hookdef
SHARED_MODULES := $(foreach f,$(ALL_FEATURES),$(SHARES_$(f)))

IN_api := api admin
USES_api := proto net grpc kvdb snapshot mvcc lease auth authfile watch quota limit apply replica
# The parts of the api module, bottom first. Each may use those before it.
PARTS_api := core admission call quota kv watch lease concurrency cluster maintenance
USES_admin := net h2 grpc

IN_server := config server
USES_config := net logfile
LIBRARY_MODULES := $(IN_base) $(IN_wire) $(IN_storage) $(IN_consensus) $(filter-out $(SHARED_MODULES),$(IN_state))
USES_server := $(LIBRARY_MODULES) $(IN_api) config
# Subdirectories of the server module that are not modules themselves, bottom first. Each may use those before it.
PARTS_server := process member history listeners peers metrics leadership membership store aside snapshots repair neighbours survey start lifecycle

# A feature reaches api and server only through features/feature.h.
IN_features := $(ALL_FEATURES)
$(foreach f,$(ALL_FEATURES),$(eval USES_$(f) := $(LIBRARY_MODULES) config $(SHARES_$(f)) $(NEEDS_$(f))))
MODULES := $(foreach l,$(LAYERS),$(IN_$(l)))

# The client: its library, the tools for data directories, backups, and the command line.
CLIENT_MODULES := client restore backup cli
USES_client := net h2 grpc proto snapshot
USES_restore := apply lease proto v2entry snapshot kvdb mvcc wal raft replica lifecycle datadir
USES_backup := client grpc proto s3 lineage restore times
PARTS_cli := core formats $(patsubst client/cli/%,%,$(wildcard client/cli/commands/*))
USES_cli := $(USES_client) client backup apply auth authfile pflag pki replica lifecycle member datadir restore srv times httpclient hookdef config

$(foreach l,$(LAYERS),$(foreach m,$(IN_$(l)),$(eval FOLDER_$(m) := node/$(l)$(if $(filter $(l),$(m)),,/$(m)))))
FOLDER_client := client/lib
$(foreach m,restore backup cli,$(eval FOLDER_$(m) := client/$(m)))

# Warnings are errors only in test builds, because each compiler release adds new ones.
export WERROR ?= $(if $(filter-out all libraries install package release publish up,$(MAKECMDGOALS)),$(if $(SYSTEM),,-Werror))
WARN := -Wall -Wextra $(WERROR) -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wpointer-arith -Wcast-qual \
        -Wvla -Wformat=2 -Wimplicit-fallthrough -Wno-unused-parameter -Wno-missing-field-initializers
# Search path of #include "raft/raft.h". With -I instead of -iquote, #include <err.h> would find base/err.h.
QUOTED := $(patsubst %,-iquote %,node $(LAYERS:%=node/%))
override CPPFLAGS += -D_GNU_SOURCE -DCOFRE_VERSION='"$(VERSION)"' $(QUOTED) -isystem $(BUILD)/gen -isystem $(BUILD)/deps/include -isystem $(BUILD)/gen/proto -Iclient -Iclient/include $(SYSTEM_CPPFLAGS)
HARDEN := $(shell CROSS=$(CROSS) deploy/deps.sh flags)
# The linker warns about functions that may load libraries at run time; ARCHITECTURE.md explains why this does not happen. The warnings are filtered here,
# because the linker option that suppresses them also hides errors.
SHELL := /bin/bash
.SHELLFLAGS := -o pipefail -c
# With its default shell make runs simple commands directly, without starting a shell. This saves a tenth of the time to compile all files.
%.o: SHELL := /bin/sh
%.o: .SHELLFLAGS := -c
SIFT := 2>&1 | sed '/: in function /{N;/in statically linked applications/d}; /does not take linker garbage collection into account/d'
# The programs contain no absolute paths, so that builds of a commit are reproducible in any directory.
# With SYSTEM_LIBS, CFLAGS replace the default flags, because distributions have their own for hardening.
CFLAGS_rel := -std=gnu11 $(if $(and $(SYSTEM),$(CFLAGS)),,-O2 -g $(HARDEN)) -ffile-prefix-map=$(BUILD)=build -ffile-prefix-map=$(CURDIR)=. $(CFLAGS)
LDFLAGS_rel := $(if $(SYSTEM),,-static) $(if $(CROSS),-L$(BUILD)/deps/libc) -Wl,-z,relro,-z,now,-z,noexecstack -Wl,--gc-sections $(LDFLAGS)
# gold links these large programs in half the time.
GOLD := $(if $(shell command -v ld.gold),-fuse-ld=gold)
# For the shared client library.
CFLAGS_pic := $(CFLAGS_rel) -fPIC
# The sanitizers need only line and function debug information, which cuts compile time by a quarter. SAN_DEBUG=-g adds variables, for gdb.
SAN_DEBUG ?= -g1
CFLAGS_san := -std=gnu11 -O1 $(SAN_DEBUG) -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=undefined
LDFLAGS_san := -fsanitize=address,undefined $(GOLD)
CFLAGS_tsan := -std=gnu11 -O1 $(SAN_DEBUG) -fno-omit-frame-pointer -fsanitize=thread
LDFLAGS_tsan := -fsanitize=thread $(GOLD)
# Contains the injectable bugs of base/bug.h; only for the simulator.
CFLAGS_bug := $(CFLAGS_rel) -DCOFRE_BUGS
LDFLAGS_bug := $(LDFLAGS_rel)
CFLAGS_cover := -std=gnu11 -O0 --coverage
LDFLAGS_cover := $(LDFLAGS_rel) -Wl,-u,__gcov_dump
# For libFuzzer. With trace-pc tests/fuzz/lib/lib.c counts the steps that an input causes. pointer-overflow is off, because clang, unlike gcc, reports
# NULL + 0, which an empty slice computes; AddressSanitizer reports reads through wrong pointers.
CC_fuzz := clang
PACKAGES_fuzz := packages-fuzz
CFLAGS_fuzz := -std=gnu11 -O1 $(SAN_DEBUG) -fno-omit-frame-pointer -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize=pointer-overflow \
               -fno-sanitize-recover=undefined -fsanitize-coverage=trace-pc
# clang gives these warnings for code that passes the corresponding checks of gcc.
WARN_fuzz := -Wno-cast-qual -Wno-format-nonliteral -Wno-implicit-fallthrough
WARN_rel := $(if $(findstring clang,$(CC)),$(WARN_fuzz))
WARN_pic := $(WARN_rel)
LDFLAGS_fuzz := -fsanitize=fuzzer,address,undefined -Wl,--wrap=__sanitizer_cov_trace_pc

# The static libcrypto of Debian 13 needs zlib and zstd.
CRYPTO := -lcrypto -lz -lzstd
NODE_LIBS := -L$(BUILD)/deps/lib -lnghttp2 -lprotobuf-c -llmdb -lmicrohttpd -ljansson -lyaml -lexpat -lssl $(CRYPTO) \
             -lcrypt -l:libuv_a.a -lpthread -lm -ldl -lrt
CLIENT_LIBS := -L$(BUILD)/deps/lib -lnghttp2 -lprotobuf-c -llmdb -ljansson -lssl $(CRYPTO) -l:libuv_a.a -lpthread -lm -ldl -lrt
# cofrectl needs libcurl for HTTPS requests, for example to an object store, expat for its responses, libmicrohttpd for its own metrics, and zstd for backups. No node links libcurl.
LIBS_backup := -lexpat -lcurl -lmicrohttpd -lzstd
# libyaml handles key-value files.
LIBS_cli := $(LIBS_backup) -lyaml
CLI_LIBS := $(LIBS_cli) $(CLIENT_LIBS) -lcrypt
ifneq ($(SYSTEM),)
$(foreach v,NODE_LIBS CLIENT_LIBS CLI_LIBS,$(eval $(v) := $$(SYSTEM_LDLIBS)))
endif

PROTOS := $(wildcard $(FOLDER_proto)/*.proto $(FOLDER_proto)/features/*.proto)
vpath %.proto $(sort $(dir $(PROTOS)))
GEN_H := $(patsubst %.proto,$(BUILD)/gen/proto/%.pb-c.h,$(notdir $(PROTOS)))
GEN_C := $(GEN_H:.h=.c)
FIELDS := $(BUILD)/gen/proto/fields.h

# closure(m): m and all modules that it may use, in any order, because archives are linked as a group
closure = $(sort $(1) $(foreach m,$(1),$(call closure,$(USES_$(m)))))

.PHONY: all libraries install uninstall package release publish deps up down clean-data clean help FORCE
.DELETE_ON_ERROR:
# Searching for rules that could remake the thousands of .d files would take half of the time of an idle make.
.SUFFIXES:
%.d: ;
.SECONDARY:
all: $(BUILD)/cofre $(BUILD)/cofrectl

help:
	@sed -n '1,8s/^# //p' Makefile

DEPS_STAMP := $(if $(SYSTEM),$(SYSTEM_MK),$(BUILD)/deps/.stamp)
DEPS := BUILD=$(BUILD) $(if $(SYSTEM),CC="$(CC)" deploy/deps.sh system,deploy/deps.sh)
$(DEPS_STAMP): deploy/deps.sh $(wildcard deploy/deps/*.sh)
	@$(DEPS)
deps:
	@$(DEPS)

$(BUILD)/gen/proto/%.pb-c.h $(BUILD)/gen/proto/%.pb-c.c: %.proto | $(DEPS_STAMP)
	@mkdir -p $(BUILD)/gen/proto
	$(SAY) PROTO $<
	$(Q)protoc-c -I $(<D) -I $(FOLDER_proto) --c_out=$(BUILD)/gen/proto $< 2>&1 | sed '/protoc-c. is deprecated/d'

$(FIELDS): $(FOLDER_proto)/fields.awk $(PROTOS)
	@mkdir -p $(@D)
	$(SAY) AWK $@
	$(Q)awk -f $< $(patsubst %,$(FOLDER_proto)/%.proto,kv auth rpc internal lease lock election raft) >$@

# The names of components that --log-level accepts. OLD=NEW is a former name, which still works.
FORMER_NAMES := service=api restore=takeover tcpproxy=proxy fair=sharing callers=timeline hooks=webhooks
$(FLAVOURS:%=$(BUILD)/%/node/base/log.o): CPPFLAGS += -DCOFRE_COMPONENTS='"$(sort $(LAYERS) $(filter-out $(SHARED_MODULES),$(MODULES)))"' -DCOFRE_FORMER_COMPONENTS='"$(strip $(FORMER_NAMES))"'

# The commit that a node reports. The header is rewritten only when the commit changes. Outside a git checkout, set it with COMMIT=...
COMMIT ?= $(if $(wildcard .git),$(shell git rev-parse --short=12 HEAD 2>/dev/null))
$(BUILD)/gen/commit.h: FORCE
	@mkdir -p $(@D); echo '#define COFRE_COMMIT "$(or $(COMMIT),unknown)"' >$@.$$$$; cmp -s $@.$$$$ $@ && rm $@.$$$$ || mv $@.$$$$ $@
$(FLAVOURS:%=$(BUILD)/%/node/server/config/version.o): $(BUILD)/gen/commit.h
# The version is a compiler flag, which the .d files do not record.
WITH_VERSION := $(shell grep -rl --include='*.c' COFRE_VERSION node client)
$(foreach f,$(FLAVOURS),$(WITH_VERSION:%.c=$(BUILD)/$(f)/%.o)): VERSION

$(BUILD)/gen/production/files.h: $(addprefix deploy/production/,embed.sh cofre.env settings.env compose.yml manage.sh)
	@mkdir -p $(@D); $^ >$@
$(FLAVOURS:%=$(BUILD)/%/client/cli/commands/cert/init_directory.o): $(BUILD)/gen/production/files.h
$(BUILD)/gen/production/agent.h: $(addprefix deploy/production/,embed.sh agent.sh)
	@mkdir -p $(@D); $^ >$@
$(FLAVOURS:%=$(BUILD)/%/client/cli/commands/apply/remote.o): $(BUILD)/gen/production/agent.h

# The feature list, rewritten only when its content changes. Tests also link nodes with other lists: gen/features/none.c, all.c, without-NAME.c.
features_of = $(if $(filter chosen,$(1)),$(FEATURES),$(if $(filter none,$(1)),,$(foreach f,$(ALL_FEATURES),$(if $(filter $(1:without-%=%),$(f) $(NEEDS_$(f))),,$(f)))))
$(patsubst %,$(BUILD)/gen/features/%.c,chosen none all $(ALL_FEATURES:%=without-%)): $(BUILD)/gen/features/%.c: FORCE
	@mkdir -p $(@D); node/features/list.sh '$(ALL_FEATURES)' '$(call features_of,$*)' >$@.$$$$ && { cmp -s $@.$$$$ $@ && rm $@.$$$$ || mv $@.$$$$ $@; }

# One archive per module and flavour: $(BUILD)/rel/libraft.a, $(BUILD)/san/libraft.a ... Each depends on its source directories, so that the objects of deleted
# files are dropped.
sources = $(filter-out node/server/main.c,$(wildcard $(FOLDER_$(1))/*.c $(PARTS_$(1):%=$(FOLDER_$(1))/%/*.c)))
define flavour
$(BUILD)/$(1)/%.o: %.c $(GEN_H) $(FIELDS) | $(DEPS_STAMP) $(PACKAGES_$(1))
	@mkdir -p $$(@D)
	$$(SAY) CC $$<
	$$(Q)$(or $(CC_$(1)),$$(CC)) $$(CPPFLAGS) $$(CFLAGS_$(1)) $$(WARN) $$(WARN_$(1)) -MMD -MP -c $$< -o $$@
$(BUILD)/$(1)/gen/%.o: $(BUILD)/gen/%.c $(GEN_H) | $(DEPS_STAMP) $(PACKAGES_$(1))
	@mkdir -p $$(@D)
	$$(SAY) CC $$<
	$$(Q)$(or $(CC_$(1)),$$(CC)) $$(CPPFLAGS) -I$(BUILD)/gen/proto $$(CFLAGS_$(1)) -MMD -MP -c $$< -o $$@
$(foreach m,$(filter-out proto,$(MODULES)) $(CLIENT_MODULES),
$(BUILD)/$(1)/lib$(m).a: $(patsubst %.c,$(BUILD)/$(1)/%.o,$(call sources,$(m))) $(FOLDER_$(m))/. $(PARTS_$(m):%=$(FOLDER_$(m))/%/.)
	@mkdir -p $$(@D) && rm -f $$@ && $$(AR) rcs $$@ $$(filter %.o,$$^)
)
$(BUILD)/$(1)/libproto.a: $(patsubst $(BUILD)/gen/%.c,$(BUILD)/$(1)/gen/%.o,$(GEN_C)) $(patsubst %.c,$(BUILD)/$(1)/%.o,$(wildcard $(FOLDER_proto)/*.c))
	@mkdir -p $$(@D) && rm -f $$@ && $$(AR) rcs $$@ $$^
endef
$(foreach f,$(FLAVOURS),$(eval $(call flavour,$(f))))
# For http1/. Empty if the system has a shared library.
LLHTTP := $(if $(findstring -lllhttp,$(SYSTEM_LDLIBS)),,$(BUILD)/deps/lib/libllhttp.a)

# $(call link,FLAVOUR,LIBRARIES): links the objects and archives among the prerequisites. WRAPPED names functions that an object replaces.
define link
@mkdir -p $(@D)
$(SAY) LINK $@
$(Q)$(or $(CC_$(1)),$(CC)) $(CFLAGS_$(1)) $(LDFLAGS_$(1)) $(MAP) $(WRAPPED:%=-Wl,--wrap=%) $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group $(2) -o $@ $(SIFT)
endef
archives = $(foreach m,$(sort $(call closure,$(2)) base),$(BUILD)/$(1)/lib$(m).a)
# $(call node_parts,FLAVOUR,LIST): everything in a node except main().
node_parts = $(BUILD)/$(1)/gen/features/$(2).o $(call archives,$(1),server $(call features_of,$(2))) $(LLHTTP)

SONAME := libcofre.so.0
MAP :=
# The linker's map files list the linked objects of each library, for deploy/release/linked.sh.
$(BUILD)/cofre.debug $(BUILD)/cofrectl.debug: private MAP = -Wl,-Map=$(@:.debug=.map)
# The versions of the machine's libraries, so that the binaries are relinked after an upgrade.
$(BUILD)/linked: FORCE | $(DEPS_STAMP)
	@deploy/deps.sh linked >$@.$$$$; cmp -s $@.$$$$ $@ && rm $@.$$$$ || mv $@.$$$$ $@
FORCE:
$(BUILD)/cofre.debug: $(BUILD)/rel/node/server/main.o $(call node_parts,rel,chosen) $(BUILD)/linked
	$(call link,rel,$(NODE_LIBS))
	@$(if $(SYSTEM),,BUILD=$(BUILD) deploy/deps.sh outdated || true)
$(BUILD)/cofrectl.debug: $(call archives,rel,cli) $(LLHTTP) $(BUILD)/linked
	$(call link,rel,$(CLI_LIBS))
# With SYSTEM_LIBS the symbols are kept, because packagers split them off.
$(BUILD)/cofre $(BUILD)/cofrectl $(BUILD)/$(SONAME) $(BUILD)/wheel/$(SONAME): %: %.debug
	$(SAY) $(if $(SYSTEM),COPY,STRIP) $@
	$(Q)$(if $(SYSTEM),cp -f $< $@,$(STRIP) -s $< -o $@)

# The static client library: one object that exports only the symbols in cofre.h and bundles all dependencies except OpenSSL (none with SYSTEM_LIBS).
INCLUDED := $(if $(SYSTEM),,nghttp2 protobuf-c uv_a z)
$(BUILD)/libcofre.a: $(call archives,rel,client) $(wildcard client/include/*.h)
	$(SAY) LINK $@
	$(Q)$(LD) -r --whole-archive $(filter %.a,$^) --no-whole-archive \
	    $(foreach n,$(INCLUDED),$$($(CC) -B$(BUILD)/deps/lib -print-file-name=lib$(n).a)) -o $(BUILD)/cofre-library.o
	$(Q)$(OBJCOPY) -w --keep-global-symbol='cofre_*' $(BUILD)/cofre-library.o
	$(Q)rm -f $@ && $(AR) rcs $@ $(BUILD)/cofre-library.o && rm $(BUILD)/cofre-library.o

# Debian compiles static libraries for executables (-fPIE). They can be linked into a shared library as long as it exports none of their symbols. The exception
# is C library variables, which they access directly; client/shared/outside.c defines replacements.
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

PREFIX ?= /usr/local
LIBDIR ?= $(PREFIX)/lib
# The module path of Debian's Python; under /usr/local it contains the version.
PYTHON_DIR ?= $(PREFIX)/lib/$(if $(filter /usr/local,$(PREFIX)),$(shell /usr/bin/python3 -c 'import sys; print("python%d.%d" % sys.version_info[:2])' 2>/dev/null || echo python3),python3)/dist-packages
LIBRARIES := $(BUILD)/libcofre.a $(BUILD)/$(SONAME)
libraries: $(LIBRARIES) $(if $(SYSTEM),,$(BUILD)/wheel/$(SONAME))
install: all $(LIBRARIES)
	$(Q)BUILD=$(BUILD) $(if $(SYSTEM),KIT_SHELL=/bin/sh) deploy/release/install.sh "$(DESTDIR)" $(PREFIX)
	$(Q)BUILD=$(or $(HOST_BUILD),$(BUILD)) deploy/release/manuals.sh $(BUILD)/share
	$(Q)deploy/release/manuals_library.sh $(BUILD)/share/man/man3
ifeq ($(SYSTEM),)
	$(Q)install -d $(BUILD)/share/doc/cofre
	$(Q)deploy/release/notices.sh --programs $(BUILD) $(or $(BUSYBOX),/bin/busybox) >$(BUILD)/share/doc/cofre/copyright
endif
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
ifeq ($(DESTDIR)$(filter /usr /usr/local,$(PREFIX)),)
	@printf '%s\n' "Installed under $(PREFIX). To use it, run:" '    export PATH="$(abspath $(PREFIX))/bin:$$PATH"' \
	    '    export PKG_CONFIG_PATH="$(abspath $(LIBDIR))/pkgconfig"' '    export PYTHONPATH="$(abspath $(PYTHON_DIR))"'
endif
uninstall:
	$(Q)deploy/release/uninstall.sh "$(DESTDIR)$(PREFIX)" "$(DESTDIR)$(LIBDIR)" "$(DESTDIR)$(PYTHON_DIR)"
# For hosts without this checkout: Debian packages, an archive, and a wheel for Python. Those of other versions are deleted, because
# the manual installs build/cofre_*.deb.
package: all libraries
	@find $(BUILD) -maxdepth 1 -regex '.*/[^/]*cofre[^/]*\.\(deb\|rpm\|tar\.gz\|whl\)' ! -name '*[-_]$(VERSION)[-_]*' -delete
	@BUILD=$(BUILD) deploy/release/package.sh
	@BUILD=$(BUILD) deploy/release/package_library.sh
release:
	@BUILD=$(BUILD) deploy/release/release.sh
# Without REGISTRY the script prints its usage, so nothing is built first.
publish: $(if $(REGISTRY),release)
	@BUILD=$(BUILD) deploy/release/publish.sh "$(REGISTRY)"

$(BUILD)/deps/lib/libllhttp.a: | $(DEPS_STAMP)
	@test -f $@

up: $(UP_GOAL)
	@$(UP) up
down clean-data:
	@BUILD=$(BUILD) deploy/up.sh $@

# The Docker build context does not include the tests.
-include tests/tests.mk

clean:
	rm -rf $(BUILD)/rel $(BUILD)/san $(BUILD)/tsan $(BUILD)/fuzz $(BUILD)/gen $(BUILD)/cofre* 

-include $(shell find $(BUILD)/rel $(BUILD)/pic $(BUILD)/san $(BUILD)/tsan $(BUILD)/bug $(BUILD)/fuzz -name '*.d' 2>/dev/null)
