package norikv

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// The limits on open polls, which leave room for renewals.
	pollsMax     = 512
	pollBytesMax = 1 << 20
	// Of a client's waiters for one key, this many poll. The others keep their places by their tickets.
	pollersPerKey = 2
	// How long Close waits for waiters to leave their queues.
	leaveGrace = time.Second
)

// lockSession is what the locks of one client share.
type lockSession struct {
	mu sync.Mutex
	// client has its own connections, client ID and limits, so that the application's calls cannot delay a renewal. It
	// is nil until the first use.
	client *Client
	// waiters holds those that may still send a claim, or have to undo one.
	waiters map[*waiter]struct{}
	// queues holds the waiters with a ticket, by key and in the order of their tickets.
	queues map[string][]*waiter
	polls  load
}

// join registers a waiter until finish, and returns the session's client.
func (s *lockSession) join(w *waiter) (*Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := w.client
	if c.lifetime.Err() != nil {
		return nil, errClosed
	}
	if s.client == nil {
		var addresses []string
		c.mu.Lock()
		for _, p := range c.endpoints {
			addresses = append(addresses, p.address)
		}
		cluster := c.cluster
		c.mu.Unlock()
		started, err := startCore(addresses, cluster, c.security, c.timeout, defaultLimits)
		if err != nil {
			return nil, err
		}
		s.client, s.waiters, s.queues = &Client{core: started}, map[*waiter]struct{}{}, map[string][]*waiter{}
	}
	s.waiters[w] = struct{}{}
	return s.client, nil
}

func (s *lockSession) finish(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.waiters, w)
	close(w.finished)
}

// setTicket moves a waiter to its place among this client's waiters for the key. 0 removes it.
func (s *lockSession) setTicket(w *waiter, ticket uint64) {
	if w.ticket == ticket {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	queue := slices.DeleteFunc(s.queues[w.key], func(each *waiter) bool { return each == w })
	if w.ticket = ticket; ticket != 0 {
		at, _ := slices.BinarySearchFunc(queue, w, func(a, b *waiter) int { return cmp.Compare(a.ticket, b.ticket) })
		queue = slices.Insert(queue, at, w)
	}
	if s.queues[w.key] = queue; len(queue) == 0 {
		delete(s.queues, w.key)
	}
	for _, each := range queue[:min(len(queue), pollersPerKey)] {
		signal(each.advanced)
	}
}

func (s *lockSession) shouldPoll(w *waiter) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue := s.queues[w.key]
	return slices.Contains(queue[:min(len(queue), pollersPerKey)], w)
}

// reservePoll reports whether there is room for a poll with a value of this size. releasePoll returns that room.
func (s *lockSession) reservePoll(bytes int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.polls.operations >= pollsMax || s.polls.bytes+bytes > pollBytesMax {
		return false
	}
	s.polls = load{s.polls.operations + 1, s.polls.bytes + bytes}
	return true
}

func (s *lockSession) releasePoll(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.polls = load{s.polls.operations - 1, s.polls.bytes - bytes}
}

// close follows the end of the client's lifetime. It lets the waiters give up first, because a claim that succeeds
// after its connection has closed would block the lock for a TTL.
func (s *lockSession) close() {
	s.mu.Lock()
	client, waiters := s.client, maps.Clone(s.waiters)
	s.mu.Unlock()
	if client == nil {
		return
	}
	defer client.close()
	late := time.After(leaveGrace)
	for w := range waiters {
		select {
		case <-w.finished:
		case <-late:
			return
		}
	}
}
