package norikv

import (
	"fmt"
	"log/slog"
	"strings"
)

// warnOnce reports a call that does not do what it appears to, unless the client has reported one of this kind.
func (c *core) warnOnce(kind, format string, args ...any) {
	if _, hasWarned := c.warned.LoadOrStore(kind, true); !hasWarned {
		slog.Warn("norikv: " + fmt.Sprintf(format, args...))
	}
}

// warnOfRange reports a range that does not select what it appears to. The range is used as it is.
func warnOfRange(source scanSource, method string, r Range) {
	lacksPrefix := func(name, bound string) {
		c, owner := source.identify()
		c.warnOnce(owner+method+name, "%s.%s got the %s %s, which lacks the prefix %s and so selects all of its keys "+
			"or none. A bound is a whole key: put the prefix before it",
			owner, method, name, quoted(bound), quoted(r.Prefix))
	}
	switch {
	case r.Start != "" && !strings.HasPrefix(r.Start, r.Prefix):
		lacksPrefix("Start", r.Start)
	case r.End == "":
	case !strings.HasPrefix(r.End, r.Prefix) && r.End != successorOf(r.Prefix):
		lacksPrefix("End", r.End)
	case r.Start > r.End:
		c, owner := source.identify()
		c.warnOnce(owner+method, "%s.%s got the Start %s above the End %s, which selects no key. The lower bound is "+
			"Start, also with Reverse", owner, method, quoted(r.Start), quoted(r.End))
	}
}

// successorOf returns the first key after all those with the prefix, or "" if there is none.
func successorOf(prefix string) string {
	for at := len(prefix) - 1; at >= 0; at-- {
		if prefix[at] != 0xff {
			return prefix[:at] + string([]byte{prefix[at] + 1})
		}
	}
	return ""
}

func (c *Client) identify() (*core, string) { return c.core, "Client" }

func (s *Snapshot) identify() (*core, string) { return s.client.core, "Snapshot" }

func (tx *Tx) identify() (*core, string) { return tx.client.core, "Tx" }
