version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /controllerruntime, /cmd/hark, /suites, /suites/bench/controllers]
    schedule: {interval: weekly}
    ignore:
      - dependency-name: github.com/gocampus/hark*
      # These follow controller-runtime's next minor release: see docs/reference/compatibility.md.
      - {dependency-name: k8s.io/*, update-types: ["version-update:semver-minor"]}
      - dependency-name: k8s.io/kube-openapi
    groups:
      kubernetes: {patterns: [k8s.io/*, sigs.k8s.io/*]}
      others: {patterns: ["*"]}
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/setup]
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}
