# Everything that Hark needs on a fresh machine is Go and make.

GO       ?= go
FUZZTIME ?= 20s
SOAK     ?= 10m
SEEDS    ?= 10000
SEED     ?= 0
PACKAGES ?= ./... ./cmd/hark/...
# Modules of the workspace (go.work). The pattern "work" names the packages of all of them, and
# "./..." only those of the root module.
WORKSPACE := . cmd/hark cmd/hark-apiserver harktest/apiserver test
# Modules with a go.work of their own.
MODULES :=
# Without grpc's pages of traces the linker drops methods that nothing calls: hark gets half as big.
BUILD    := -trimpath -tags grpcnotrace -ldflags "-s -w"
TARGETS  ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64

.PHONY: help test simulate race check fmt vet staticcheck tidy vuln cross fuzz soak bench bench-quick bench-go bench-replicas images build release install demo cluster compat compat-quick conformance browser suites suites-quick

help: ## what each target does
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 12

test: ## every test, once
	$(GO) test $(PACKAGES)

.PHONY: oldest
oldest: ## the library's tests with the versions in go.mod, the oldest that it supports
	GOWORK=off $(GO) test ./...

race: ## every test under the race detector
	$(GO) test -race $(PACKAGES)

check: fmt vet staticcheck tidy cross race ## what CI runs besides make test

fmt: ## fail if a file is not formatted
	@files=$$(gofmt -l .); if [ -n "$$files" ]; then echo "not formatted:"; echo "$$files"; exit 1; fi

vet: ## static checks
	$(GO) vet $(PACKAGES)
	@for module in $(MODULES); do echo "vet $$module"; (cd $$module && $(GO) vet ./...) || exit 1; done

staticcheck: ## more static checks, by the tool pinned in .ci/tools.mod
	@staticcheck=$$(GOWORK=off $(GO) tool -n -modfile=.ci/tools.mod staticcheck) && "$$staticcheck" $(PACKAGES) && \
	for module in $(MODULES); do echo "staticcheck $$module"; (cd $$module && "$$staticcheck" ./...) || exit 1; done

tidy: ## fail if go.mod or go.sum is not tidy
	@for module in $(WORKSPACE) $(MODULES); do echo "tidy $$module"; (cd $$module && GOWORK=off $(GO) mod tidy -diff) || exit 1; done

vuln: ## known vulnerabilities in what is compiled; says so if the database cannot be reached
	test/tools/vuln.sh $(WORKSPACE)

cross: ## build everything for the systems that Hark runs on
	@for target in $(TARGETS); do \
		echo "build $$target"; \
		GOOS=$${target%/*} GOARCH=$${target#*/} CGO_ENABLED=0 $(GO) build $(PACKAGES) || exit 1; \
	done

fuzz: ## each fuzz target for FUZZTIME (default 20s)
	@for package in $$($(GO) list $(PACKAGES)); do \
		for target in $$($(GO) test -list '^Fuzz' $$package | grep '^Fuzz'); do \
			echo "$$package $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 5x $$package || exit 1; \
		done; \
	done

simulate: ## whole controllers with random features, histories and faults: SEEDS=10000, or SEED=42 for one
	$(GO) test -c -o bin/simulation.test ./internal/testing/simulation
	@bin/simulation.test -seeds $(SEEDS) -seed $(SEED)

soak: ## informers under random faults of the protocol, for SOAK (default 10m); prints seeds and figures
	$(GO) test ./internal/testing/soak -count=1 -v -timeout 0 -args -last $(SOAK)

cluster: ## tests of the cluster module: a real control plane, built when it is first needed
	cd test/cluster && $(GO) test -count=1 -timeout 60m ./...

conformance: ## harktest against a real control plane, which is built when it is first needed
	cd test/conformance && $(GO) test -count=1 -timeout 60m ./...

compat: ## Hark beside client-go, with old servers and proxies, which it installs; RUN=Real/steady/nginx runs some
	GO="$(GO)" RUN="$(RUN)" internal/compat/run.sh

compat-quick: ## the same with one old server and no proxy
	GO="$(GO)" RUN="$(RUN)" internal/compat/run.sh quick

browser: ## tests of the dashboard's page; they need Chromium, and npm for axe-core
	cd test/browser && $(GO) test -count=1 -timeout 20m ./...

suites: ## controller-runtime's own tests, on harktest and on the real server if it is built; RUN=cache runs one
	cd test && $(GO) build -o ../bin/suites ./suites && exec ../bin/suites -run "$(RUN)" -folder "$(FOLDER)" \
		-real "$$(cd cluster && $(GO) run ./cmd/hark-cluster path)"

suites-quick: ## those of them that take seconds, on harktest
	cd test && $(GO) build -o ../bin/suites ./suites && exec ../bin/suites -quick

bench: ## Hark and client-go side by side, in 10 minutes; writes docs/perf.md
	cd test/bench && $(GO) run . -real -doc ../../docs/perf.md

bench-quick: ## the same in a few minutes, printed alone
	cd test/bench && $(GO) run . -quick

bench-replicas: ## several processes for one controller; writes docs/scale.md
	cd test/bench && $(GO) run ./replicas -doc ../../docs/scale.md

bench-go: ## benchmarks of speed and memory, package by package
	$(GO) test -run '^$$' -bench . -benchmem $(PACKAGES)

images: ## the images in the README, from the real program; needs kubectl and Chromium
	cd test/browser && $(GO) test -count=1 -run Demo -pictures ../../docs/images
	@bin=$$(mktemp -d) && $(GO) build -o $$bin/hark ./cmd/hark && PATH=$$bin:$$PATH $(GO) run ./test/tools/cast -o docs/images/hark.svg -- docs/images/hark.sh; status=$$?; rm -r $$bin; exit $$status

build: ## the tool, as bin/hark and bin/kubectl-hark, and the licences that go with it
	$(GO) build $(BUILD) -o bin/hark ./cmd/hark
	ln -sf hark bin/kubectl-hark
	$(GO) run ./test/tools/licenses ./cmd/hark >bin/LICENSES.txt

release: ## archives for six systems, checksums, a krew manifest and a container image, in dist: make release VERSION=v0.1.0
	$(GO) run ./test/tools/release -version "$(VERSION)" -o dist $(TARGETS)

install: ## the tool, into GOBIN
	$(GO) install $(BUILD) ./cmd/hark

demo: ## a tour of events, retries and a controller, without a cluster
	$(GO) run ./cmd/hark demo
