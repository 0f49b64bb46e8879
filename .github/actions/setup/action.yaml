name: setup
description: Installs Go, Node.js, kubectl and micromamba
inputs:
  go-version:
    description: The version of Go, if not the one that Hark requires
runs:
  using: composite
  steps:
    - uses: actions/setup-go@924ae3a1cded613372ab5595356fb5720e22ba16 # v6.5.0
      with:
        go-version: ${{ inputs.go-version || '1.27' }}
        check-latest: true
        cache-dependency-path: "**/go.sum"
    - uses: actions/setup-node@2028fbc5c25fe9cf00d9f06a71cc4710d4507903 # v6.0.0
      with:
        node-version: 26
    - uses: azure/setup-kubectl@776406bce94f63e41d621b960d78ee25c8b76ede # v4.0.1
      with:
        version: v1.37.3
    - if: runner.os == 'Linux'
      uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
      with:
        init-shell: none
