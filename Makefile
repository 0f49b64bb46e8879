# Everything that Hark needs on a fresh machine is Go and make. make lint also needs Node.js 26 and npm.

GO       ?= go
FUZZTIME ?= 20s
SOAK     ?= 10m
SEEDS    ?= 10000
SEED     ?= $(HARK_SEED)
DURATION ?= 5m
ROUNDS   ?= 3
# These groups of the benchmark are slow, and the README shows only one figure of the fleets. It does show dropin-relist.
ONCE     ?= tuned|cpu-(slow|fast|custom|lists)|text|dropin-[^r]|resync|wrapper|^pods|order|fleet
# The latest release, which is newer than the one that the modules require.
CLIENT_GO ?= v0.38.0
# The library and the tool. The pattern "work" names the packages of all modules in go.work.
PACKAGES ?= ./... ./cmd/hark/...
# The suites whose tests need only Go. Parity has a target of its own.
SUITES    = $(filter-out %/parity %/parity/programs,$(shell $(GO) list ./suites/virtual/...)) $(shell $(GO) list ./suites/real/compat ./suites/repository/...)
MODULES   = $(shell $(GO) list -m -f '"{{.Dir}}"')
# Without grpc's pages of traces the linker drops methods that nothing calls: programs get much smaller.
BUILD    := -trimpath -tags grpcnotrace -ldflags "-s -w"
# Compiler, linker and tests collect their garbage less often, which saves CPU. The limit keeps each of them small.
LESS_GC  := GOGC=400 GOMEMLIMIT=1GiB
# For builds that share little with the others. Writing debug information takes a fifth of the compiler's time, and go test discards it.
NO_DWARF := -dwarf=false
# Tests spend little time in the generated code of Kubernetes, so inlining it would only slow the compiler down.
NO_INLINING := $(foreach tree,k8s.io/api k8s.io/client-go,-gcflags='$(tree)/...=$(NO_DWARF) -l')
# A repetition of the short tests in another build has fewer seeds, and skips the slowest tests: see internal/testing/randtest.
REPETITION := HARK_TEST_REPETITION=1
TARGETS  ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
# The directory with kube-apiserver and etcd for the tests of the drop-ins. By default, the newest ones are built.
CONTROL_PLANE ?= $$(cd suites/real/cluster && $(GO) run ./cmd/hark-cluster build)

.PHONY: help test test-rest test-all client-go client-go-all lint lint-rest race race-rest build parity parity-generated outages outages-real simulate oracle oracle-real soak fuzz mutants conformance cache-suite example-envtest checkers \
	clientgo-real controllers compat browser recipes cross vuln bench bench-replicas bench-writes bench-tool images snapshot

# This shows the targets of daily work, which are those with two # signs.
help:
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | awk -F ':.*## ' '{ printf "%-17s%s\n", $$1, $$2 }'
	@echo "CONTRIBUTING.md has the other targets."

# make test leaves out these packages, which take the longest to compile and run, only use the library, or only serve tests.
SLOW  := ./examples/... ./lessons/... ./harktest/... ./clientgo/harkinformers/internal/generate ./observe/tracing \
	$(addprefix ./internal/,apiserver/... dash testing/...) \
	$(addprefix ./cmd/hark/internal/,engine root subcommand/demo/tour tracing) \
	$(addprefix ./controllerruntime/,example/... multicluster production harkctrl/internal/scripted)
QUICK  = $(filter-out $(shell $(GO) list $(SLOW)),$(shell $(GO) list $(PACKAGES) ./controllerruntime/...)) \
	$(shell $(GO) list ./suites/repository ./suites/virtual/mutants)

# The tests skip go vet, because make lint runs it.
test: ## the short tests of the library, both drop-ins and the parts of the tool
	@$(LESS_GC) $(GO) test -vet=off -short $(QUICK)

test-rest: ## the other short tests: the tool's commands, the dashboard, harktest, lessons, examples and suites
	@$(LESS_GC) $(GO) test -vet=off -short $(SLOW) $(filter-out $(QUICK),$(SUITES))

test-all: ## all tests that need no real server or browser, at their full length, except for parity
	$(LESS_GC) $(GO) test -vet=off -timeout 30m $(PACKAGES) ./controllerruntime/... ./suites/bench/... $(SUITES)
	$(LESS_GC) $(GO) test -vet=off -short ./suites/real/cluster/...

# The tag adds the tests of what client-go 0.38 has introduced. Packages that do not import Kubernetes keep their flags, and so are not compiled again.
WITH_CLIENT_GO   = $(LESS_GC) .ci/with-client-go $(CLIENT_GO) $(GO)
CLIENT_GO_FLAGS := -tags clientgo38 -gcflags=github.com/gocampus/hark/...=$(NO_DWARF) $(NO_INLINING)

client-go: # the short tests of what calls client-go, and the tool's build, with a newer client-go; CLIENT_GO=v0.38.0
	@packages=$$(.ci/packages client-go) && $(REPETITION) $(WITH_CLIENT_GO) test $(CLIENT_GO_FLAGS) -vet=off -short $$packages
	$(WITH_CLIENT_GO) build $(CLIENT_GO_FLAGS) ./cmd/hark/... ./examples/...

# The suites that are left out need controller-runtime.
client-go-all: # the same for all tests of the library and the tool, at their full length
	@$(WITH_CLIENT_GO) test $(CLIENT_GO_FLAGS) -vet=off -timeout 30m \
		$(PACKAGES) ./suites/real/compat $(addprefix ./suites/virtual/,cases crdfactory simulation soak)

# golangci-lint caches findings with their paths, so checkouts cannot share a cache.
lint lint-rest: export GOLANGCI_LINT_CACHE = $(CURDIR)/bin/lint-cache
lint: ## gofmt, prettier, go mod tidy, and the linters of code and workflows
	@files=$$(gofmt -l .); if [ -n "$$files" ]; then echo "not formatted:"; echo "$$files"; exit 1; fi
	"$$(.ci/tool prettier)" --check internal/dash/page/*.js
	@for module in $(MODULES); do echo "tidy $$module"; (cd "$$module" && GOWORK=off $(GO) mod tidy -diff) || exit 1; done
	GOGC=400 GOMEMLIMIT=4GiB "$$(.ci/tool golangci-lint)" run $$($(GO) list -m | sed 's|github.com/gocampus/hark|.|; s|$$|/...|')
	"$$(.ci/tool actionlint)"

lint-rest: # golangci-lint for the module that needs k8s.io/kubernetes, which is slow to compile
	cd suites/bench/controllers && GOWORK=off "$$(../../../.ci/tool golangci-lint)" run

# The race detector needs cgo, which many Go developers turn off by default.
TEST_RACE  := CGO_ENABLED=1 $(LESS_GC) $(GO) test -vet=off -race -gcflags=all=$(NO_DWARF) $(NO_INLINING) -timeout 60m
# These packages have concurrent tests that -short leaves out.
RACE_LONG  := ./cmd/hark/internal/root ./harktest ./internal/controller ./internal/dash ./controllerruntime/harkctrl/... \
	./controllerruntime/example/...

race: ## the tests of the concurrent packages, with the race detector
	@packages=$$(.ci/packages race) && $(REPETITION) $(TEST_RACE) -short $$packages

race-rest: # the same for all short tests of all packages, and for long tests
	$(TEST_RACE) $(RACE_LONG)
	$(TEST_RACE) -short $(filter-out $(shell $(GO) list $(RACE_LONG)),$(shell $(GO) list $(PACKAGES) ./controllerruntime/...)) $(SUITES)

build: ## bin/hark and bin/kubectl-hark
	$(GO) build $(BUILD) -o bin/ ./cmd/hark
	ln -sf hark bin/kubectl-hark

parity: ## reconcilers on Hark and on controller-runtime; RUN=drain for some, V=1 for all rows
	$(LESS_GC) $(GO) test -vet=off -c -o bin/parity.test ./suites/virtual/parity
	@GOGC=400 bin/parity.test -test.timeout 10m -test.run '/$(RUN)' $(if $(V),-v)
	$(if $(RUN),,$(GENERATED))

# On one thread a seed needs the least CPU, because virtual time leaves little to do in parallel.
GENERATED = HARK_SEED=$(SEED) $(LESS_GC) $(GO) test -C suites/virtual/parity/programs -vet=off -count=1 -cpu 1 -timeout 2h

parity-generated: SEEDS = 5000
parity-generated: # more generated programs beside controller-runtime; SEEDS=5000 FIRST=1, or SEED=42 TRACE=1 for one
	$(GENERATED) -args -seeds $(SEEDS) -first $(or $(FIRST),1) $(if $(TRACE),-trace)

outages: # programs with many informers through outages, beside their peers; RUN=standby for some
	$(LESS_GC) $(GO) test -vet=off -count=1 -timeout 90m ./suites/virtual/outage -run '(Outages|Sequences)$$/$(RUN)' -args -all

outages-real: # the same for a leader on clientgo, on a real API server
	assets="$(CONTROL_PLANE)" && KUBEBUILDER_ASSETS="$$assets" \
		$(GO) test -vet=off -count=1 -v ./suites/virtual/outage -run OutagesOnARealServer

simulate: ## whole controllers under random faults; SEEDS=10000, or SEED=42 for one
	$(GO) test -c -o bin/simulation.test ./suites/virtual/simulation
	@HARK_SEED=$(SEED) bin/simulation.test -seeds $(SEEDS)

oracle: SEEDS = 1000
oracle: # harkctrl's reads and events against the server's history; SEEDS=1000, or SEED=42 for one
	HARK_SEED=$(SEED) $(LESS_GC) $(GO) test -vet=off -count=1 -timeout 60m ./controllerruntime/harkctrl -run 'TheOracle$$' -args -seeds $(SEEDS)

oracle-real: # the same for 20 seeds, and three ordinary programs, on a real API server
	assets="$(CONTROL_PLANE)" && KUBEBUILDER_ASSETS="$$assets" HARK_SEED=$(SEED) \
		$(GO) test -vet=off -count=1 -timeout 20m -parallel 20 ./controllerruntime/harkctrl -run OnARealServer

soak: # informers under random faults; SOAK=10m
	$(GO) test ./suites/virtual/soak -count=1 -v -timeout 0 -args -last $(SOAK)
	$(GO) test ./controllerruntime/harkctrl/internal/scripted -count=1 -run Random -args -seeds 2000

fuzz: # each fuzz target; FUZZTIME=20s
	GO="$(GO)" .ci/fuzz $(FUZZTIME) $(PACKAGES)

mutants: # plant bugs, and show which tests catch them; BUGS="NAME ..." for some
	$(GO) build -o bin/mutants ./suites/virtual/mutants
	@bin/mutants $(BUGS)

conformance: # harktest beside a real API server, which is built when it is first needed
	cd suites/real/conformance && $(GO) test -vet=off -count=1 -timeout 60m ./...

clientgo-real: # clientgo beside client-go, on a real API server
	assets="$(CONTROL_PLANE)" && HARK_COMPAT_SERVERS="$$assets" \
		$(GO) test -vet=off -count=1 -v -parallel 100 ./suites/real/compat -run TestDropIn

cache-suite: # controller-runtime's cache tests with harkctrl.NewCache, on a real API server
	GO="$(GO)" KUBEBUILDER_ASSETS="$(CONTROL_PLANE)" controllerruntime/upstream.sh

example-envtest: # the two examples of controllerruntime, on a real API server
	assets="$(CONTROL_PLANE)" && KUBEBUILDER_ASSETS="$$assets" $(GO) test -vet=off -count=1 ./controllerruntime/example/cmd ./controllerruntime/production

checkers: # random faults on a real API server; DURATION=5m, RUN=History|Soak|Shards, SEED=42
	cd suites/real/checkers && HARK_SEED=$(SEED) $(GO) test -vet=off -count=1 -v -timeout 0 -run '$(RUN)' . -args -duration $(DURATION)

controllers: # Kubernetes' own controllers on client-go and on Hark, on a real API server
	cd suites/bench/controllers && GOWORK=off $(GO) mod tidy -diff
	cd suites/bench/controllers && GOWORK=off $(GO) test -vet=off -count=1 -v -timeout 60m .
	$(GO) run ./suites/bench -quick -rows kubernetes

compat: # Hark beside client-go; installs old servers and proxies; RUN=Real/steady/nginx
	GO="$(GO)" RUN="$(RUN)" suites/real/compat/run.sh

browser: # the dashboard and the alert rules; needs Chromium, npm and promtool
	cd suites/real/browser && $(GO) test -vet=off -count=1 -timeout 20m ./...

recipes: # follow docs/start/install.md and the tutorial outside the clone
	$(LESS_GC) $(GO) test -vet=off -count=1 -timeout 30m ./suites/repository -run TestRecipes -recipes

cross: # compile for all supported systems, with the flags of a release
	@for target in $(TARGETS); do \
		echo "build $$target"; \
		GOOS=$${target%/*} GOARCH=$${target#*/} CGO_ENABLED=0 $(LESS_GC) $(GO) build $(BUILD) $(PACKAGES) || exit 1; \
	done

GOVULNCHECK = "$$(.ci/tool govulncheck)"

# go install builds a release of the tool without go.work, so it may get older dependencies than the archives do.
vuln: # known vulnerabilities in the dependencies
	$(GOVULNCHECK) work
	GOWORK=off $(GOVULNCHECK) -C cmd/hark ./...

bench: ## Hark beside its peers; writes suites/bench/results.md and the tables of the docs; ROUNDS=3, ROWS=REGEXP for some groups
	.ci/with-client-go $(CLIENT_GO) $(GO) build -o bin/bench-client-go ./suites/bench
	$(GO) run ./suites/bench -client-go "$(CURDIR)/bin/bench-client-go" -rounds $(ROUNDS) -once '$(ONCE)' -rows '$(ROWS)' \
		-doc suites/bench/results.md -timelines suites/bench/chart/timelines
	$(GO) run ./suites/bench readme .
	$(GO) run ./suites/bench/chart

bench-replicas: # several processes for one controller; writes suites/bench/replicas/results.md
	cd suites/bench && $(GO) run ./replicas -doc replicas/results.md

bench-writes: # hark.Apply beside CreateOrPatch and an unconditional apply, on a real API server
	assets="$(CONTROL_PLANE)" && KUBEBUILDER_ASSETS="$$assets" \
		$(GO) test -vet=off -timeout 30m ./suites/bench/writes -bench . -benchtime 3x

bench-tool: # hark watch beside kubectl get --watch, on a real API server; needs kubectl
	assets="$(CONTROL_PLANE)" && KUBEBUILDER_ASSETS="$$assets" \
		$(GO) test -vet=off -timeout 30m ./suites/bench/tool -bench . -benchtime $(ROUNDS)x

images: # the images of the docs; needs kubectl, Chromium and a font for Chinese
	cd suites/real/browser && $(GO) test -count=1 -run LiveOperator -pictures ../../docs/images
	@bin=$$(mktemp -d) && $(GO) build -o $$bin ./cmd/hark && PATH=$$bin:$$PATH $(GO) run ./suites/repository/cast -o docs/images/hark.svg -- docs/images/hark.sh; status=$$?; rm -r $$bin; exit $$status

snapshot: # check the configuration of a release, and make a trial one in dist
	"$$(.ci/tool goreleaser)" check
	"$$(.ci/tool goreleaser)" release --clean --timeout 90m --snapshot
