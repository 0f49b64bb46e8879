version: 2
updates:
  # The root module and controllerruntime are left out: they require the oldest versions that Hark supports.
  - package-ecosystem: gomod
    directories: [/cmd/hark, /e2e, /e2e/bench/controllers]
    schedule: {interval: weekly}
    ignore: [{dependency-name: github.com/gocampus/hark*}]
    groups:
      kubernetes: {patterns: [k8s.io/*, sigs.k8s.io/*]}
      others: {patterns: ["*"]}
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/setup]
    schedule: {interval: monthly}
    groups:
      actions: {patterns: ["*"]}
