package norikv

import (
	"context"
	"runtime"
	"sync/atomic"
)

// The function of a transaction or an update must not call its own client. Such a call is recognized in two ways:
//
//   - Its context derives from [Tx.Context], on any goroutine.
//   - It is made on the function's goroutine, with any context. Go names a goroutine only in a stack trace, which is
//     slow. So the function runs below frames that spell the client's number, and a call looks for them.
//
// Neither is tested unless a function of that client is running.

var errOwnCall = invalid("The function of Transact or Update called its own client, and nothing was sent. Use tx; " +
	"in an update, return the new value, or use Transact and its tx. " +
	"For a deliberate call outside the transaction, pass norikv.Outside(ctx)")

// Outside returns a context with which the function of [Client.Transact] or [Client.Update] may call its own client.
// Such a call is independent: the commit does not check what it has read, a rollback does not undo it, and each run
// repeats it. The function of a transaction or an update that is given this context needs an Outside of its own.
func Outside(ctx context.Context) context.Context {
	return context.WithValue(ctx, scopeKey{}, &scope{outside: uint64(outsideCount.Add(1))<<32 | 1<<63})
}

var clientCount, outsideCount atomic.Uint32

type scopeKey struct{}

// scope is one run of a function, or one call of Outside.
type scope struct {
	outer *scope
	// client is nil once the function has returned.
	client atomic.Pointer[core]
	// outside identifies the nearest call of Outside, or is 0. Its low 32 bits are free for a client's number.
	outside uint64
}

// newScope returns the scope for a function of a call with this context.
func newScope(ctx context.Context) *scope {
	if outer, ok := ctx.Value(scopeKey{}).(*scope); ok {
		return &scope{outer: outer, outside: outer.outside}
	}
	return new(scope)
}

// run calls a function that must not call c.
func (s *scope) run(c *core, function func()) {
	s.client.Store(c)
	defer s.client.Store(nil)
	c.functionCount.Add(1)
	defer c.functionCount.Add(-1)
	if s.outside == 0 {
		markStack(c.number, function)
	} else {
		markStack(c.number, func() { markStack(c.number|s.outside, function) })
	}
}

// checkCaller refuses a call from a function of this client.
func (c *core) checkCaller(ctx context.Context) error {
	if c.functionCount.Load() == 0 {
		return nil
	}
	number := c.number
	for s, _ := ctx.Value(scopeKey{}).(*scope); s != nil; s = s.outer {
		if number |= s.outside; s.client.Load() == c {
			return errOwnCall
		}
	}
	if stackHas(number) {
		return errOwnCall
	}
	return nil
}

// markStack calls function below one frame for each bit of number, from the lowest on.
//
//go:noinline
func markStack(number uint64, function func()) {
	switch {
	case number == 0:
		function()
	case number&1 == 0:
		markZero(number>>1, function)
	default:
		markOne(number>>1, function)
	}
}

//go:noinline
func markZero(rest uint64, function func()) { markStack(rest, function) }

//go:noinline
func markOne(rest uint64, function func()) { markStack(rest, function) }

// marks holds the return addresses for the number 2: in markStack, markOne, markStack, markZero and markStack.
var marks = func() (callers [5]uintptr) {
	markStack(2, func() { runtime.Callers(2, callers[:]) })
	return callers
}()

// stackHas reports whether this goroutine runs below a markStack of the number.
func stackHas(wanted uint64) bool {
	var callers [128]uintptr
	var number uint64
	for skip, found := 2, len(callers); found == len(callers); skip += found {
		found = runtime.Callers(skip, callers[:])
		for _, caller := range callers[:found] {
			switch caller {
			case marks[1]:
				number = number<<1 | 1
			case marks[3]:
				number <<= 1
			case marks[2], marks[4]:
			default:
				if number == wanted {
					return true
				}
				number = 0
			}
		}
	}
	return false
}
