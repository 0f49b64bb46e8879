name: setup
description: Installs Go, kubectl, and micromamba for .ci/tool
inputs:
  go-version:
    description: The version of Go, if not the oldest that Hark supports
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: ${{ inputs.go-version || '1.26' }}
        check-latest: true
        cache-dependency-path: "**/go.sum"
    - uses: azure/setup-kubectl@v4
      with:
        version: v1.37.2
    - if: runner.os == 'Linux'
      uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
