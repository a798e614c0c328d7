package counter

import "sync"

type Counter struct {
	mutex sync.Mutex
	value int
}

func (c *Counter) Get() int {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.value
}

// AddInTwoSteps loses an update if another goroutine runs between its steps.
func (c *Counter) AddInTwoSteps() {
	value := c.Get()
	c.mutex.Lock() // second step
	defer c.mutex.Unlock()
	c.value = value + 1
}

func (c *Counter) Add() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.value++
}
