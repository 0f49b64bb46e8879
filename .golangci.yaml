version: "2"
run:
  build-tags: [exercise]
linters:
  default: none
  enable: [bidichk, copyloopvar, errcheck, gocheckcompilerdirectives, govet, ineffassign, misspell, nilnesserr, staticcheck, unused]
  settings:
    staticcheck:
      # QF are suggestions for editors. ST1005: some errors have the words of kubectl and the API server.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1005, -ST1016, -ST1020, -ST1021, -ST1022]
  exclusions:
    presets: [std-error-handling]
    rules:
      - {path: examples/pods, linters: [errcheck]} # its unchecked calls fail only after Run
      - {path: _test\.go, linters: [errcheck]}
      - {path: kube/view\.go, linters: [unused]} # its marker is found by reflection
      - {path: "harktest/|internal/apiserver/", text: "SA1019.*(Endpoints|OrphanDependents)"} # the real server still has them
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
