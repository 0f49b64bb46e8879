package programs

import (
	"errors"
	"fmt"
	"maps"
	"sync"
)

var (
	errBroken      = errors.New("the Task is invalid")
	errUnavailable = errors.New("the cloud is unavailable")
)

// cloud is the world outside of the cluster. It has a resource for each Task, and
// a version that programs poll.
type cloud struct {
	// changed is called after each change of a resource.
	changed func()

	mu        sync.Mutex
	resources map[string]string // the value for each Task
	calls     map[string]int
	version   int
}

func newCloud(changed func()) *cloud {
	return &cloud{changed: changed, resources: map[string]string{}, calls: map[string]int{}}
}

// put creates or updates the resource of a Task, or fails as the step describes.
func (c *cloud) put(task *Task, s step) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls[task.Name]++

	switch {
	case task.Spec.Broken:
		err = errBroken
	case c.calls[task.Name] <= s.failures:
		err = errUnavailable
	case c.resources[task.Name] != task.Spec.Value:
		c.resources[task.Name] = task.Spec.Value
		c.changed()
	}
	if err != nil && s.manner == uniqueErrors {
		return fmt.Errorf("request %d: %w", c.calls[task.Name], err)
	}
	return err
}

func (c *cloud) delete(task *Task) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.resources, task.Name)
	c.changed()
}

func (c *cloud) poll() (version int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.version
}

func (c *cloud) advance() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.version++
}

func (c *cloud) allResources() map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.resources)
}
