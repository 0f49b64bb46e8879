name: setup
description: Installs Go, kubectl, and micromamba for .ci/tool
inputs:
  go-version:
    description: The version of Go, if not the oldest that Hark supports
runs:
  using: composite
  steps:
    - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: ${{ inputs.go-version || '1.26' }}
        check-latest: true
        cache-dependency-path: "**/go.sum"
    - uses: azure/setup-kubectl@776406bce94f63e41d621b960d78ee25c8b76ede # v4.0.1
      with:
        version: v1.37.3
    - if: runner.os == 'Linux'
      uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
      with:
        init-shell: none
