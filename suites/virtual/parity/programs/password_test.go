package programs

import (
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A password is generated once for each Secret. Only a user may change it afterwards.

const (
	passwordPart = "password"
	passwordKey  = "password"
)

func passwordName(task *Task) string { return task.Name + "-password" }

// carryPasswordOver returns the data that a Task's Secret should have. It contains the
// Task's value, so that each edit of the Task writes the password again.
func carryPasswordOver(task *Task, old map[string][]byte) map[string][]byte {
	password := old[passwordKey]
	if len(password) == 0 {
		password = fmt.Append(nil, time.Now().UnixNano())
	}
	return map[string][]byte{passwordKey: password, valueKey: []byte(task.Spec.Value)}
}

// noteNewPasswords must follow each write of a Secret by the program.
func (w *world) noteNewPasswords() {
	if !w.does(keepPassword) {
		return
	}
	all := listAll[*corev1.Secret](w.server)

	w.mu.Lock()
	defer w.mu.Unlock()
	for _, secret := range all {
		if _, isKnown := w.passwords[secret.UID]; !isKnown {
			w.passwords[secret.UID] = string(secret.Data[passwordKey])
		}
	}
}

func (w *world) rotatePassword(secret *corev1.Secret, password string) {
	w.changeAsOther(secrets, secret, func() { secret.Data[passwordKey] = []byte(password) })

	w.mu.Lock()
	defer w.mu.Unlock()
	w.passwords[secret.UID] = password
}

func (w *world) knownPasswords() map[types.UID]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.passwords)
}
