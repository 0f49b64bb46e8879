module example.com/operator

go 1.26.0

require (
	github.com/onsi/ginkgo/v2 v2.0.0
	sigs.k8s.io/controller-runtime v0.0.0
)

replace (
	github.com/onsi/ginkgo/v2 => ./stubs/ginkgo
	sigs.k8s.io/controller-runtime => ./stubs/controller-runtime
)
