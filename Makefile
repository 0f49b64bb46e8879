# Everything that Hark needs on a fresh machine is Go and make.

GO       ?= go
FUZZTIME ?= 20s
SOAK     ?= 10m
SEEDS    ?= 10000
SEED     ?= $(HARK_SEED)
DURATION ?= 5m
# The library and the tool. The pattern "work" names the packages of all modules in go.work.
PACKAGES ?= ./... ./cmd/hark/...
MODULES   = $(shell $(GO) list -m -f '"{{.Dir}}"')
# Without grpc's pages of traces the linker drops methods that nothing calls: programs get much smaller.
BUILD    := -trimpath -tags grpcnotrace -ldflags "-s -w"
# Compiler, linker and tests collect their garbage less often, which saves CPU. The limit keeps each of them small.
LESS_GC  := GOGC=400 GOMEMLIMIT=1GiB
TARGETS  ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

.PHONY: help test test-rest simulate race check fmt vet lint tidy vuln cross fuzz soak bench bench-quick bench-go bench-replicas images build snapshot release install demo cluster compat compat-quick conformance browser

help: ## what each target does
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 26

test: ## the tests of the library and the tool; make lint runs vet
	$(LESS_GC) $(GO) test -vet=off $(PACKAGES)

.PHONY: oldest
oldest: ## the library's tests with the versions in go.mod, the oldest that it supports
	GOWORK=off $(LESS_GC) $(GO) test -vet=off ./...
	cd controllerruntime && GOWORK=off $(LESS_GC) $(GO) test -vet=off ./...

.PHONY: recipes
recipes: ## build modules outside the clone by the commands in the READMEs and docs/adopt.md, and follow the tutorial; asks the module proxy
	$(GO) test -vet=off -count=1 -timeout 30m ./suites/repository -run TestRecipes -recipes

test-rest: ## the tests of the other modules that need no real server or browser
	$(LESS_GC) $(GO) test -vet=off ./controllerruntime/... ./e2e/bench/... ./e2e/cast
	$(LESS_GC) $(GO) test -vet=off -short ./e2e/cluster/...

race: ## make test and controllerruntime under the race detector, without the slow planted bugs
	$(GO) test -vet=off -race -timeout 30m -skip TestCheck_findsTheBugsAndPassesTheirFixes $(PACKAGES) ./controllerruntime/...

check: fmt lint tidy cross race ## the static checks of CI, cross-builds and the race detector

fmt: ## fail if a file is not formatted
	@files=$$(gofmt -l .); if [ -n "$$files" ]; then echo "not formatted:"; echo "$$files"; exit 1; fi

vet: ## the quick part of make lint
	$(GO) vet -tags exercise work

# golangci-lint caches findings with their paths, so checkouts cannot share a cache.
lint: export GOLANGCI_LINT_CACHE = $(CURDIR)/bin/lint-cache
lint: ## static checks of all modules, the workflows and the release, by the programs pinned in .ci/tool
	"$$(.ci/tool golangci-lint)" run $$($(GO) list -m | sed 's|github.com/gocampus/hark|.|; s|$$|/...|')
	"$$(.ci/tool actionlint)"
	"$$(.ci/tool goreleaser)" check

tidy: ## fail if go.mod or go.sum is not tidy
	@for module in $(MODULES); do echo "tidy $$module"; (cd "$$module" && GOWORK=off $(GO) mod tidy -diff) || exit 1; done

vuln: ## known vulnerabilities in what is compiled; says so if the database cannot be reached
	.ci/vuln $(MODULES)

cross: ## compile the library and the tool, unoptimized, for the systems that Hark runs on
	@for target in $(TARGETS); do \
		echo "build $$target"; \
		GOOS=$${target%/*} GOARCH=$${target#*/} CGO_ENABLED=0 $(LESS_GC) $(GO) build -gcflags='all=-N -l -dwarf=false' $(PACKAGES) || exit 1; \
	done

fuzz: ## each fuzz target for FUZZTIME (default 20s)
	@for package in $$($(GO) list $(PACKAGES)); do \
		for target in $$($(GO) test -list '^Fuzz' $$package | grep '^Fuzz'); do \
			echo "$$package $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5x $$package || exit 1; \
		done; \
	done

simulate: ## whole controllers with random features, histories and faults: SEEDS=10000, or SEED=42 for one
	$(GO) test -c -o bin/simulation.test ./suites/simulation
	@HARK_SEED=$(SEED) bin/simulation.test -seeds $(SEEDS)

.PHONY: parity
parity: ## ordinary reconcilers on Hark and on controller-runtime: time, requests, bytes, warnings; RUN=drain runs some, V=1 prints all rows
	$(GO) test -vet=off -c -o bin/parity.test ./e2e/parity
	@GOGC=400 bin/parity.test -test.timeout 10m -test.run '/$(RUN)' $(if $(V),-v)

.PHONY: mutants
mutants: ## plant bugs one at a time, and show which tests catch them; BUGS="NAME ..." tries some
	$(GO) build -o bin/mutants ./suites/mutants
	@bin/mutants $(BUGS)

soak: ## informers under random faults of the protocol, for SOAK (default 10m); prints seeds and figures
	$(GO) test ./suites/soak -count=1 -v -timeout 0 -args -last $(SOAK)
	$(GO) test ./controllerruntime/harkcache -count=1 -run Random -args -seeds 2000

.PHONY: checkers
checkers: ## random changes and faults on a real control plane, for DURATION (default 5m) each; RUN=History|Soak|Shards, SEED=42
	cd e2e/checkers && HARK_SEED=$(SEED) $(GO) test -count=1 -v -timeout 0 -run '$(RUN)' . -args -duration $(DURATION)

cluster: ## tests of e2e/cluster: a real control plane, built when it is first needed
	cd e2e/cluster && $(GO) test -count=1 -timeout 60m ./...

conformance: ## harktest against a real control plane, which is built when it is first needed
	cd e2e/conformance && $(GO) test -count=1 -timeout 60m ./...

compat: ## Hark beside client-go, with old servers and proxies, which it installs; RUN=Real/steady/nginx runs some
	GO="$(GO)" RUN="$(RUN)" suites/compat/run.sh

compat-quick: ## the same with one old server and no proxy
	GO="$(GO)" RUN="$(RUN)" suites/compat/run.sh quick

browser: ## tests of the dashboard's page and of the alert rules; they need Chromium, promtool, and npm for axe-core
	cd e2e/browser && $(GO) test -count=1 -timeout 20m ./...

.PHONY: cache-suite
cache-suite: ## controller-runtime's cache tests with harkcache.New, on a real control plane
	GO="$(GO)" KUBEBUILDER_ASSETS="$$(cd e2e/cluster && $(GO) run ./cmd/hark-cluster build)" controllerruntime/upstream.sh

.PHONY: example-envtest
example-envtest: ## the envtest of controllerruntime/example, on a real control plane
	assets="$$(cd e2e/cluster && $(GO) run ./cmd/hark-cluster build)" && KUBEBUILDER_ASSETS="$$assets" $(GO) test -count=1 ./controllerruntime/example/cmd

bench: ## Hark and client-go side by side, in about an hour; writes docs/perf.md and the READMEs; ROWS='queue|order' for some groups
	cd e2e/bench && $(GO) run . -real -rows '$(ROWS)' -doc ../../docs/perf.md
	$(MAKE) bench-readme

.PHONY: bench-readme
bench-readme: ## the table and the picture of the READMEs, from the rows in docs/perf.md
	cd e2e/bench && $(GO) run . readme ../..

bench-quick: ## the same in a few minutes, printed alone
	cd e2e/bench && $(GO) run . -quick

bench-replicas: ## several processes for one controller; writes docs/scale.md
	cd e2e/bench && $(GO) run ./replicas -doc ../../docs/scale.md

bench-go: ## benchmarks of speed and memory, package by package
	$(GO) test -run '^$$' -bench . -benchmem $(PACKAGES)

images: ## the images in the README, from the real program; needs kubectl and Chromium
	cd e2e/browser && $(GO) test -count=1 -run LiveOperator -pictures ../../docs/images
	@bin=$$(mktemp -d) && $(GO) build -o $$bin ./cmd/hark && PATH=$$bin:$$PATH $(GO) run ./e2e/cast -o docs/images/hark.svg -- docs/images/hark.sh; status=$$?; rm -r $$bin; exit $$status

build: ## bin/hark and bin/kubectl-hark
	$(GO) build $(BUILD) -o bin/ ./cmd/hark
	ln -sf hark bin/kubectl-hark

snapshot: ## the files of a release, in dist; the image needs Docker, and SKIP=ko leaves it out
	"$$(.ci/tool goreleaser)" release --clean --timeout 90m --snapshot --skip=$(SKIP)

.PHONY: tag
tag: ## tag all published modules at HEAD with VERSION=v0.1.0; pushes nothing
	.ci/tag $(VERSION)

release: ## publish the tag at HEAD; the release workflow calls this
	"$$(.ci/tool goreleaser)" release --clean --timeout 90m

install: ## the tool, into GOBIN
	$(GO) install $(BUILD) ./cmd/hark

demo: ## a tour of events, retries and a controller, without a cluster
	$(GO) run ./cmd/hark demo
