# The programs and targets of the tests; tests/README.md describes them. The Makefile includes this file, and has the flavours and the rules to compile and link.

.PHONY: test test-unit test-sim test-e2e test-all $(ALL_FEATURES:%=test-%) gate proof test-programs gate-programs proof-programs regressions e2e-programs lint layers parts affected-tests unit sim life sim-bugs sim-coverage sim-witness member-model model fuzz fuzz-seeds parsers e2e storm systems arm64-programs diff conformance tls chains tsan crash flips \
  weather migration greedy test-parity lock-cost soak bench instructions system-calls test-k8s test-hosts api-servers $(addprefix packages-,test fuzz crash weather bench)

# Additional packages of single suites, so that each target works alone on a new machine. If they cannot be installed, targets that need them to compile
# fail, and the others report the tests that they skip.
packages-fuzz packages-crash: packages-%: | $(DEPS_STAMP)
	@deploy/deps.sh $*
packages-test packages-weather packages-bench: packages-%: | $(DEPS_STAMP)
	@deploy/deps.sh $* || true
conformance diff tls tsan: | packages-test
weather: | packages-weather
bench soak instructions system-calls: | packages-bench

# The minimal node, and the default one without each feature in turn: features/without-audit ...
$(BUILD)/features/%: $(BUILD)/rel/node/server/main.o $(BUILD)/rel/gen/features/%.o $(filter %.a,$(call node_parts,rel,all))
	$(call link,rel,-s $(NODE_LIBS))
MINIMAL := $(BUILD)/features/none
FEATURE_PROGRAMS := $(MINIMAL) $(ALL_FEATURES:%=$(BUILD)/features/without-%)

$(BUILD)/cofre.san: $(BUILD)/san/node/server/main.o $(call node_parts,san,all)
	$(call link,san,$(NODE_LIBS))
$(BUILD)/cofre.tsan: $(BUILD)/tsan/node/server/main.o $(call node_parts,tsan,all)
	$(call link,tsan,$(NODE_LIBS))
$(BUILD)/threads.tsan: $(BUILD)/tsan/tests/library/threads.o $(call archives,tsan,client)
	$(call link,tsan,$(CLIENT_LIBS))

# Unit tests: tests/unit/<module>/test_<file>.c, cmocka, under ASan and UBSan. make unit-raft runs one module's.
UNIT_MODULES := $(notdir $(patsubst %/,%,$(dir $(wildcard tests/unit/*/test_*.c))))
UNIT_MODULES := $(sort $(UNIT_MODULES))
# The modules that tests link in addition to those that their module uses.
$(foreach m,$(ALL_FEATURES),$(eval UNIT_USES_$(m) := server))
UNIT_USES_datadir := restore
UNIT_USES_findings := server
UNIT_USES_config := server $(ALL_FEATURES)
define unit_rules
$(BUILD)/san/tests/unit/$(1)/%: $(BUILD)/san/tests/unit/$(1)/%.o $(BUILD)/san/tests/lib/sanitizer.o $(call archives,san,$(1) $(UNIT_USES_$(1))) | $(LLHTTP)
	$$(call link,san,-lcmocka $(LLHTTP) $(LIBS_$(1)) $$(NODE_LIBS))
UNIT_BIN_$(1) := $(patsubst %.c,$(BUILD)/san/%,$(wildcard tests/unit/$(1)/test_*.c))
.PHONY: unit-$(1)
unit-$(1): $$(UNIT_BIN_$(1))
	@BUILD=$(abspath $(BUILD)) tests/unit.sh $$^
endef
$(foreach m,$(UNIT_MODULES),$(eval $(call unit_rules,$(m))))
$(foreach n,$(filter-out restore=%,$(FORMER_NAMES)),$(eval unit-$(subst =,: unit-,$(n))))
unit-takeover: unit-datadir
$(UNIT_BIN_config): $(BUILD)/san/gen/features/all.o
# Libraries of test code that all tests of a module use.
$(BUILD)/san/tests/unit/raft/libcluster.a: $(BUILD)/san/tests/unit/raft/cluster.o
	@rm -f $@ && $(AR) rcs $@ $^
$(UNIT_BIN_raft): $(BUILD)/san/tests/unit/raft/libcluster.a
$(BUILD)/san/tests/unit/raft/test_scenario.o: CPPFLAGS += -DSCENARIO_DIR='"$(CURDIR)/tests/unit/raft/scenarios"'
$(BUILD)/san/tests/unit/base/test_heap: private WRAPPED := malloc mallopt malloc_trim machine_memory_bytes machine_open_charges machine_read_charges
$(BUILD)/san/tests/unit/base/test_machine: private WRAPPED := fopen
$(BUILD)/san/tests/unit/backup/test_model: private WRAPPED := clock_gettime
$(BUILD)/san/tests/unit/kvdb/test_ahead: private WRAPPED := machine_page_bytes madvise
$(BUILD)/san/tests/unit/webhooks/test_read_index: private WRAPPED := api_use_reserved_keys config_text hooks_new replica_read replica_status httpclient_send
$(BUILD)/san/tests/unit/server/test_move: private WRAPPED := replica_propose replica_has_leader node_get api_set_caught_up
$(BUILD)/san/tests/unit/server/test_initial_auth: private WRAPPED := replica_read replica_has_leader apply_auth auth_is_on auth_enable_count api_require_auth authfile_list
$(BUILD)/san/tests/unit/server/test_look_ahead: private WRAPPED := getrusage
$(BUILD)/san/tests/unit/server/test_store_room: private WRAPPED := loop_now_ms
$(BUILD)/san/tests/unit/server/test_copies: private WRAPPED := loop_offload
$(BUILD)/san/tests/unit/server/test_repaired_log: private WRAPPED := node_state_save node_aside_is_compared wal_get_stats
$(BUILD)/san/tests/unit/server/test_snapshot_in: private WRAPPED := loop_offload_bulk mvcc_install raft_lineage peer_answer node_restart_soon
$(BUILD)/san/tests/unit/server/test_standby: private WRAPPED := clock_gettime loop_now_ms
$(BUILD)/san/tests/unit/server/test_survey: private WRAPPED := loop_now_ms peer_get_stats node_fetch replica_has_leader
$(BUILD)/san/tests/unit/server/test_removed: private WRAPPED := loop_now_ms timer_new timer_start
$(BUILD)/san/tests/unit/sharing/test_calls: private WRAPPED := loop_now_ms
$(BUILD)/san/tests/unit/grpc/test_pages: private WRAPPED := conn_is_tls
$(BUILD)/san/tests/unit/grpc/test_upload: private WRAPPED := loop_now_ms
$(BUILD)/san/tests/unit/kvdb/test_defrag: private WRAPPED := kvdb_find_map
$(BUILD)/san/tests/unit/mvcc/test_longkey: private WRAPPED := qsort
$(BUILD)/san/tests/unit/mvcc/test_packed: private WRAPPED := crc32c
$(BUILD)/san/tests/unit/peer/test_snapshot: private WRAPPED := statvfs
$(BUILD)/san/tests/unit/wal/test_check: private WRAPPED := pread
# make unit UNIT="raft wal" runs those of two modules.
UNIT ?= $(UNIT_MODULES)
unit: $(foreach m,$(UNIT),$(UNIT_BIN_$(m)))
	@BUILD=$(abspath $(BUILD)) tests/unit.sh $^

# The simulator of whole clusters: make sim RUNS=n SEED=first. sim-bugs verifies that it detects injected bugs.
RUNS ?= 2000
SEED ?= 1
JOBS ?= $(shell nproc)
FLIPS ?= 1000
SIM_SERVER := history/epochs replica_callbacks membership/conf store/store store/unreadable membership/committed leadership/health membership/witness member/accessors member/member_list store/boot_log snapshots/offer start/boot_replica snapshots/snapshot_in snapshots/snapshot_out repair/repair_source
SIM_MODULES := flush_rule formation proto net http1 raft health replica wal snapshot kvdb mvcc lease auth watch apply peer witness
define simulator
$(BUILD)/sim.$(1): $(patsubst %.c,$(BUILD)/$(1)/%.o,$(wildcard tests/sim/*.c)) $(SIM_SERVER:%=$(BUILD)/$(1)/node/server/%.o) $(call archives,$(1),$(SIM_MODULES)) | $(LLHTTP)
	$$(call link,$(1),$(LLHTTP) $$(NODE_LIBS))
endef
$(foreach f,rel san bug,$(eval $(call simulator,$(f))))
# A file without an injectable bug has the same object in the flavours bug and rel, so it is compiled once.
WITHOUT_BUGS := $(shell grep -rLE --include='*.c' 'HAS_BUG|COFRE_BUGS' node client/restore tests/sim tests/life) $(GEN_C:$(BUILD)/%=%)
$(WITHOUT_BUGS:%.c=$(BUILD)/bug/%.o): $(BUILD)/bug/%.o: $(BUILD)/rel/%.o
	@mkdir -p $(@D) && cp $< $@
sim: $(BUILD)/sim.rel $(BUILD)/sim.san
	@tests/sim.sh runs sim $(BUILD) $(RUNS) $(SEED) $(JOBS)
sim-bugs: $(BUILD)/sim.bug $(BUILD)/life.bug $(BUILD)/witness_runs
	@tests/sim.sh bugs $(BUILD) $(JOBS)
# Checks that each pinned run passes, and that it fails with its bug injected.
regressions: $(addprefix $(BUILD)/,sim.rel sim.bug life.rel life.bug)
	@tests/sim.sh regressions $(BUILD) $(JOBS)
# The simulator of a cluster's whole life, which runs all of server/: make life RUNS=n SEED=first. REPLACES(name) in its files replaces a function.
define life_simulator
$(BUILD)/life.$(1): private WRAPPED := $(shell sed -n 's/^REPLACES(\(.*\));$$/\1/p' /dev/null $(wildcard tests/life/*.c tests/life/apps/*.c))
$(BUILD)/life.$(1): $(patsubst %.c,$(BUILD)/$(1)/%.o,$(wildcard tests/life/*.c tests/life/apps/*.c)) $(call node_parts,$(1),all) $(BUILD)/$(1)/librestore.a
	$$(call link,$(1),$(LLHTTP) $$(NODE_LIBS))
endef
$(foreach f,rel san bug cover,$(eval $(call life_simulator,$(f))))
# Only the code that sim-coverage reports is instrumented.
UNCOVERED := $(filter-out node/api/% node/state/%,$(shell find node client/restore tests/life -name '*.c')) $(GEN_C:$(BUILD)/%=%)
$(UNCOVERED:%.c=$(BUILD)/cover/%.o): $(BUILD)/cover/%.o: $(BUILD)/rel/%.o
	@mkdir -p $(@D) && cp $< $@
sim-coverage: $(BUILD)/life.cover
	@tests/coverage.sh $(BUILD) $(JOBS)
life: $(BUILD)/life.rel $(BUILD)/life.san
	@tests/sim.sh runs life $(BUILD) $(RUNS) $(SEED) $(JOBS)
# Searches all states of a model around member_decide(): make member-model HOSTS=n.
HOSTS ?= 4
MODEL_FAULTS ?= 2
MODEL_COMMANDS ?= 2
$(BUILD)/member_model: $(patsubst %.c,$(BUILD)/bug/%.o,$(wildcard tests/member/*.c)) $(call archives,bug,member)
	$(call link,bug,$(NODE_LIBS))
# Each file in tests/member/rules is a search of its own. REPLACES(name) in it replaces a function.
MEMBER_RULES := $(patsubst tests/member/rules/%.c,$(BUILD)/member_rules/%,$(filter-out %/driver.c,$(wildcard tests/member/rules/*.c)))
$(MEMBER_RULES): private WRAPPED = $(shell sed -n 's/^REPLACES(\(.*\));$$/\1/p' tests/member/rules/$(@F).c)
$(MEMBER_RULES): $(BUILD)/member_rules/%: $(addprefix $(BUILD)/bug/tests/member/rules/,%.o driver.o) $(call node_parts,bug,all) $(BUILD)/bug/librestore.a
	$(call link,bug,$(NODE_LIBS))
member-model: $(BUILD)/member_model $(MEMBER_RULES)
	@tests/member/run.sh $(BUILD) $(HOSTS) $(MODEL_FAULTS) $(MODEL_COMMANDS)
# Raft alone with a witness: a unit test without the sanitizers, with the injectable bugs. cmocka has no static library.
$(BUILD)/witness_runs: private LDFLAGS_bug :=
$(BUILD)/witness_runs: $(patsubst %,$(BUILD)/bug/tests/unit/raft/%.o,test_witness_runs cluster) $(call archives,bug,raft)
	$(call link,bug,-lcmocka -lpthread -lm)
sim-witness: $(BUILD)/witness_runs
	@WITNESS_RUNS=$(RUNS) WITNESS_SEED=$(SEED) $<

# Fuzzing: tests/fuzz/NAME.c is a target. FUZZ_NAME lists the modules that it links, WITH_NAME files of tests/fuzz/lib, WRAP_NAME functions that it replaces. make fuzz TIME=seconds for each; TARGETS='wal json' runs two.
FUZZ_age := backup
FUZZ_audit := audit api
FUZZ_authfile := authfile
FUZZ_changes := backup
FUZZ_cluster_file := cli
FUZZ_cofrectl := cli
WRAP_cofrectl := cli_exit pflag_init pflag_release
FUZZ_config := config
FUZZ_dns := srv
FUZZ_etcd_log := datadir
FUZZ_grpc_client := grpc
WITH_grpc_client := wire frames
FUZZ_grpc_frame := grpc
FUZZ_grpc_server := grpc
WITH_grpc_server := wire frames
FUZZ_snapshot := snapshot
WITH_snapshot := small_snapshot
FUZZ_json := pbjson
FUZZ_key := gateway api admin
FUZZ_host_report := formation
FUZZ_lifecycle := member
FUZZ_lineage := lineage
FUZZ_members := replica
FUZZ_name_space := proxy api admin
FUZZ_peer_frame := peer
FUZZ_http1 := http1
FUZZ_httpclient := httpclient
FUZZ_pairs := cli
FUZZ_pem := pki
FUZZ_registry := proxy api admin
FUZZ_request := api pbjson
FUZZ_rows := mvcc
FUZZ_s3 := backup
FUZZ_s3_credentials := s3
FUZZ_store := mvcc auth lease
WITH_store := small_snapshot
FUZZ_token := auth
FUZZ_wal := wal
FUZZ_websocket := gateway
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

# The entry points.
test gate proof:
	@BUILD=$(BUILD) tests/all.sh $@
test-all: proof
test-unit: SUITES := lint unit parsers
test-sim: SUITES := sim life sim-bugs model
test-e2e: SUITES := conformance e2e
test-unit test-sim test-e2e:
	@$(foreach s,$(SUITES),$(MAKE) --no-print-directory $(s) &&) true
# The end-to-end tests of a feature: its directory, and the files in E2E_NAME.
E2E_search := console/pages
E2E_sharing := users/tenants
e2e_of = $(wildcard tests/e2e/$(1)/*.bats) $(E2E_$(1):%=tests/e2e/%.bats)
# For tests/lib/affected.sh: the tests to run after a change to the modules in OF.
if_changed = $(if $(filter $(OF),$(1)),$(2))
AFFECTED_UNITS = $(foreach m,$(UNIT_MODULES),$(call if_changed,base $(call closure,$(m) $(UNIT_USES_$(m))),$(m)))
AFFECTED_E2E = $(foreach f,$(ALL_FEATURES),$(call if_changed,$(f) $(NEEDS_$(f)) $(SHARES_$(f)),$(call e2e_of,$(f))))
affected-tests:
	@$(AFFECTED_UNITS:%=echo unit %;) $(AFFECTED_E2E:%=echo e2e %;) true
# The tests of one feature, such as make test-audit.
$(ALL_FEATURES:%=test-%): test-%: e2e-programs
	@$(if $(filter $* $(SHARES_$*),$(UNIT_MODULES)),$(MAKE) --no-print-directory unit-$*)
	@$(if $(strip $(call e2e_of,$*)),BUILD=$(BUILD) tests/e2e.sh $(call e2e_of,$*))
FAULT_PROGRAMS := $(BUILD)/faults/slow_disk $(BUILD)/faults/far_link
TLS_CHAINS := $(if $(shell command -v go),$(BUILD)/tls/chains)
# The programs that the suites of `make test`, `make gate` and `make proof` run. They are built first, so that parallel suites never build the same file.
# The fuzzers and cofre.tsan are left to their suites, because they take minutes to compile and CI does not always run them.
test-programs: all libraries $(MINIMAL) $(foreach m,$(UNIT),$(UNIT_BIN_$(m))) $(TARGETS:%=$(BUILD)/san/parse/%) $(BUILD)/sim.rel $(BUILD)/sim.san $(BUILD)/life.rel \
  $(patsubst %,$(BUILD)/conformance/%,reads watch bursts unread table rights) $(BUILD)/crash/flips
gate-programs: test-programs e2e-programs $(BUILD)/sim.bug $(BUILD)/life.bug $(BUILD)/member_model $(MEMBER_RULES) $(BUILD)/faults/witness_contract $(BUILD)/tls/probe $(TLS_CHAINS) $(BUILD)/bench/load
proof-programs: gate-programs $(BUILD)/threads.tsan $(BUILD)/life.san $(BUILD)/witness_runs $(BUILD)/races $(BUILD)/diff \
  $(addprefix $(BUILD)/crash/,cofre steps cuts disk) $(BUILD)/weather/cofre $(BUILD)/weather/clients \
  $(addprefix $(BUILD)/bench/,calls fanout) $(BUILD)/instructions/cofre $(BUILD)/greedy $(BUILD)/hosts/client
# Programs that make a disk slow and a network distant.
$(FAULT_PROGRAMS): $(BUILD)/faults/%: $(BUILD)/rel/tests/faults/%.o $(BUILD)/rel/libbase.a
	$(call link,rel,-lpthread)
$(BUILD)/faults/witness_contract: private WRAPPED := link
$(BUILD)/faults/witness_contract: $(BUILD)/rel/tests/faults/witness_contract.o $(call archives,rel,witness) | $(LLHTTP)
	$(call link,rel,$(LLHTTP) $(NODE_LIBS))
lint: all $(ALL_FEATURES:%=$(BUILD)/rel/lib%.a)
	@deploy/deps.sh test || true
	@BUILD=$(BUILD) tests/lint.sh
e2e-programs: all $(FEATURE_PROGRAMS) $(BUILD)/tls/hold $(BUILD)/tls/silent $(BUILD)/bench/steady $(FAULT_PROGRAMS)
e2e: e2e-programs
	@BUILD=$(BUILD) tests/e2e.sh
systems: all
	@BUILD=$(BUILD) tests/e2e.sh tests/e2e/checkout/systems.bats
# For tests of the cross build and of releases. Compiling without optimization takes half of the time; `make release` has a folder of its own.
arm64-programs:
	@mkdir -p $(BUILD)
	@flock $(BUILD)/.arm64 $(MAKE) -s CROSS=aarch64-linux-gnu BUILD=$(BUILD)/arm64-tests CFLAGS='-O0 -g0' all libraries
# The files run in turn, because one of them measures a duration.
api-servers: all $(BUILD)/bench/load
	@export KUBE_APISERVER=$$(tests/lib/peers.sh kube-apiserver) BUILD=$(BUILD); status=0; \
	    for file in tests/apiservers/*.bats; do tests/e2e.sh $$file || status=1; done; exit $$status
test-k8s: all
	@BUILD=$(BUILD) tests/k8s.sh
# Runs a node in virtual machines and under gVisor. make test-hosts ON="ext4 systemd" selects hosts, and ROWS=text the tests with this text.
$(BUILD)/hosts/client: $(BUILD)/rel/tests/hosts/guest/client.o
	$(call link,rel,-static -s)
test-hosts: all $(BUILD)/hosts/client
	@BUILD=$(BUILD) tests/hosts/run.sh $(ON)
# Restarts servers under programs with the client library. make storm RESTARTS=n
storm: all libraries
	@BUILD=$(BUILD) RESTARTS=$(or $(RESTARTS),1000) tests/e2e.sh tests/e2e/library/storm.bats
# For tests/lint.sh: the folder of each module, its name, and the modules whose public headers it may include. Then the parts of api/ and server/.
layers:
	@$(foreach m,$(MODULES) $(CLIENT_MODULES),echo '$(FOLDER_$(m)) $(m): $(sort base $(USES_$(m)))';)
parts:
	@echo $(PARTS_api:%=api/%) api $(PARTS_server:%=server/%) server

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
$(BUILD)/crash/cofre: $(BUILD)/rel/node/server/main.o $(patsubst %,$(BUILD)/rel/tests/crash/%.o,faults kinds) $(call node_parts,rel,all)
	$(call link,rel,$(NODE_LIBS))
$(BUILD)/crash/steps $(BUILD)/crash/cuts: $(BUILD)/crash/%: $(patsubst %,$(BUILD)/rel/tests/crash/%.o,run history kinds) $(BUILD)/rel/tests/crash/%.o $(call archives,rel,client)
	$(call link,rel,$(CLIENT_LIBS))
$(BUILD)/crash/flips: $(patsubst %,$(BUILD)/rel/tests/crash/%.o,flips flips_member) $(call node_parts,rel,all) $(BUILD)/rel/librestore.a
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
$(BUILD)/weather/cofre: $(BUILD)/rel/node/server/main.o $(BUILD)/rel/tests/weather/clock.o $(call node_parts,rel,all)
	$(call link,rel,$(NODE_LIBS))
$(BUILD)/weather/clients: $(patsubst %,$(BUILD)/rel/tests/weather/%.o,clients sessions urls target check spoil) $(call archives,rel,client httpclient) $(LLHTTP)
	$(call link,rel,$(CLIENT_LIBS))
weather: all $(FAULT_PROGRAMS) $(BUILD)/weather/cofre $(BUILD)/weather/clients
	@BUILD=$(abspath $(BUILD)) tests/weather/weather.sh $(MINUTES) $(SEED) $(ONLY)

# Migrates etcd clusters back and forth in a random order. make migration SEED=first
migration: all
	@BUILD=$(BUILD) JOBS=6 tests/migration/run.sh $(SEED) 3.5.21:30 3.6.5:30 3.7.4:30 3.5.9:5 3.5.37:5 3.6.18:5

# Runs the most expensive valid requests of one tenant next to a quiet tenant. make greedy TIME=seconds SEED=first; tests/greedy/greedy.sh has more variables.
$(BUILD)/greedy: $(patsubst %.c,$(BUILD)/rel/%.o,$(wildcard tests/greedy/*.c)) $(call archives,rel,grpc proto)
	$(call link,rel,$(CLIENT_LIBS))
greedy: all $(BUILD)/greedy $(BUILD)/faults/slow_disk | packages-test
	@BUILD=$(abspath $(BUILD)) tests/greedy/greedy.sh $(SEED) $(or $(TIME),60)

# Compares cofre with etcd under memory limits; tests/parity/README.md lists the variables. With COFRE=path, cofre is not built.
test-parity: $(if $(COFRE),,all)
	@BUILD=$(BUILD) tests/parity/parity.sh $(if $(SHORT),short,full)
lock-cost: $(if $(COFRE),,all)
	@BUILD=$(BUILD) tests/parity/parity.sh lock-cost

# Benchmark: programs and the script that runs them beside etcd.
BENCH_METERED := $(addprefix $(BUILD)/bench/,beside calls connections fanout keepalive kubernetes large objects steady stream tenants)
$(BENCH_METERED): $(BUILD)/rel/tests/bench/meter.o
$(BUILD)/bench/kubernetes $(BUILD)/bench/objects: $(patsubst %,$(BUILD)/rel/tests/bench/kube_%.o,compact objects store watch)
$(BUILD)/bench/load $(BUILD)/bench/gap $(BENCH_METERED): $(BUILD)/bench/%: $(BUILD)/rel/tests/bench/%.o $(call archives,rel,grpc proto)
	$(call link,rel,$(CLIENT_LIBS))
# The Go programs of tests/go.mod. The Lock RPC's stubs are in etcd's server module.
GO_BUILD_FLAGS := -trimpath -buildvcs=false -gcflags=all=-dwarf=false
$(BUILD)/bench/client: $(wildcard tests/bench/client/*.go)
$(BUILD)/parity: $(wildcard tests/parity/*.go)
$(BUILD)/tls/chains: $(wildcard tests/tls/chains/*.go)
$(addprefix $(BUILD)/,bench/client parity tls/chains): $(BUILD)/%: tests/go.mod tests/go.sum
	$(SAY) GO $@
	$(Q)export CGO_ENABLED=0 && go -C tests vet $(GO_BUILD_FLAGS) ./$* && go -C tests build $(GO_BUILD_FLAGS) -o $(abspath $@) ./$* && touch $@
$(BUILD)/bench/mvcc_store: $(BUILD)/rel/tests/bench/mvcc_store.o $(call archives,rel,mvcc)
	$(call link,rel,-llmdb $(CRYPTO) -lpthread)
$(BUILD)/bench/delay: $(BUILD)/rel/libbase.a
$(BUILD)/bench/floor: $(BUILD)/rel/tests/bench/floor_peers.o
$(BUILD)/bench/%: $(BUILD)/rel/tests/bench/%.o
	$(call link,rel,-lnghttp2)
bench: all $(FAULT_PROGRAMS) $(addprefix $(BUILD)/bench/,client floor delay body load gap free_port) $(BENCH_METERED)
	@BUILD=$(abspath $(BUILD)) tests/bench/bench.sh $(BENCH)
# Counts the instructions of a put, a get and a watch event, and compares them with the recorded ones.
$(BUILD)/instructions/cofre: private WRAPPED := clock_gettime getrusage
$(BUILD)/instructions/cofre: $(BUILD)/rel/node/server/main.o $(BUILD)/rel/tests/instructions/steady.o $(call node_parts,rel,all)
	$(call link,rel,$(NODE_LIBS))
instructions: all $(BUILD)/instructions/cofre $(addprefix $(BUILD)/bench/,load calls fanout)
	@BUILD=$(abspath $(BUILD)) tests/instructions/count.sh
# Counts the system calls of a put in a cluster of three.
system-calls: all $(BUILD)/bench/calls
	@BUILD=$(abspath $(BUILD)) tests/instructions/system_calls.sh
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
conformance: all $(MINIMAL) $(patsubst %,$(BUILD)/conformance/%,reads watch bursts unread table rights)
	@BUILD=$(abspath $(BUILD)) tests/conformance/conformance.sh

# Checks which clients each TLS listener accepts, for cofre and for etcd. ROWS=text selects the rows with this text.
$(BUILD)/tls/probe $(BUILD)/tls/silent: $(BUILD)/tls/%: $(BUILD)/rel/tests/tls/%.o
	$(call link,rel,-lssl $(CRYPTO) -ldl -lpthread)
$(BUILD)/tls/hold: $(BUILD)/rel/tests/tls/hold.o $(call archives,rel,grpc proto)
	$(call link,rel,$(CLIENT_LIBS))
tls: all $(BUILD)/tls/probe $(TLS_CHAINS)
	@BUILD=$(abspath $(BUILD)) CHAINS=$(CHAINS) SEED=$(SEED) tests/tls/matrix.sh "$(ROWS)"
# Compares the verdicts on generated certificate chains with etcd's: make chains CHAINS=n SEED=first. `make tls` includes it.
chains: all $(TLS_CHAINS)
	@BUILD=$(abspath $(BUILD)) CHAINS=$(CHAINS) SEED=$(SEED) tests/tls/chains.sh
