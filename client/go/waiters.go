package atomicraft

import "sync"

const (
	// waitersMax is also the limit of a whole group.
	waitersMax = 4096
	// Each waiter at the group costs it a call a second, so the others for that lock wait in the client.
	askersMax = 64
)

// waiters has a client's queue for each lock that it waits for.
type waiters struct {
	mutex  sync.Mutex
	count  int
	queues map[string]*waitQueue
}

type waitQueue struct {
	count int
	// A waiter needs a place here to ask the group. A channel serves its senders in order.
	askers chan struct{}
}

func (all *waiters) has(name string) bool {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	return all.queues[name] != nil
}

// join admits a waiter, which must then leave.
func (all *waiters) join(name string) (*waitQueue, *Error) {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	if all.count == waitersMax {
		return nil, errorf(ErrBusy, "%d calls of this client are waiting for locks; limit their number, or try again later", waitersMax)
	}
	queue := all.queues[name]
	if queue == nil {
		queue = &waitQueue{askers: make(chan struct{}, askersMax)}
		all.queues[name] = queue
	}
	all.count++
	queue.count++
	return queue, nil
}

func (all *waiters) leave(name string, queue *waitQueue) {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	all.count--
	if queue.count--; queue.count == 0 {
		delete(all.queues, name)
	}
}
