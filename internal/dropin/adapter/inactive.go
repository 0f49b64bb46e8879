package adapter

import (
	"fmt"
	"sync"

	"k8s.io/klog/v2"
)

// loggedInactive has the messages of LogInactive. A program may make a factory for each
// of thousands of namespaces.
var loggedInactive sync.Map

// LogInactive says that client-go's informers stay, and why. It does so once for each
// type of argument, which is the factory or the accessor that the user has passed.
func LogInactive(argument any, because string) {
	name := fmt.Sprintf("%T", argument)
	if _, wasLogged := loggedInactive.LoadOrStore([2]string{name, because}, true); !wasLogged {
		klog.Background().Info("Hark is not active, because "+because, "argument", name)
	}
}
