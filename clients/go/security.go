package norikv

import (
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc"
)

// security holds the TLS settings and the token of a client.
type security struct {
	// trust is nil for plaintext, and token is nil if there is none.
	trust *trust
	token *tokenSource
	// dial holds the program's dial options, which may replace either.
	dial []grpc.DialOption
	// staysOnGRPC forbids any other kind of connection (upgrade.go).
	staysOnGRPC bool
}

// lookupEnv is os.LookupEnv, which tells an empty variable from an unset one.
type lookupEnv func(name string) (string, bool)

// resolveSecurity checks the options against the endpoints and the environment. It dials nothing.
func resolveSecurity(s *settings, addresses []string, scheme string, lookup lookupEnv) (*security, error) {
	trust, err := resolveTrust(s, scheme, lookup)
	if err != nil {
		return nil, err
	}
	token, err := resolveToken(s, lookup)
	if err != nil {
		return nil, err
	}
	for _, address := range addresses {
		// With dial options, only the connection shows whether it is secure. See bearer.
		if token != nil && trust == nil && len(s.dial) == 0 && !isLoopback(address) {
			return nil, invalid("The token from %s would be sent to %s in plaintext. "+
				"Use TLS: set NORIKV_CERTS_DIR, or pass WithCAFile", token.name, address)
		}
	}
	return &security{trust: trust, token: token, dial: s.dial, staysOnGRPC: s.staysOnGRPC}, nil
}

func (s *security) bearerFor(address string) bearer {
	return bearer{needsTLS: (s.trust != nil && s.trust.explicit) || (s.token != nil && !isLoopback(address))}
}

// authorize fetches the token for a new stream, and returns the stream's context.
func (s *security) authorize(ctx context.Context) (context.Context, error) {
	if s.token == nil {
		return ctx, nil
	}
	token, err := s.token.fetch(ctx)
	if err != nil {
		return nil, &Error{Code: ErrUnauthenticated, Message: err.Error(), cause: errors.Unwrap(err)}
	}
	// A function, because printing a context shows its string values.
	return context.WithValue(ctx, tokenKey{}, func() string { return token }), nil
}

// rejected adds the client's side to a node's UNAUTHENTICATED message.
func (s *security) rejected(message string) *Error {
	message = strings.TrimSuffix(message, ".") + ". "
	if s.trust == nil && len(s.dial) == 0 {
		message += "This client uses plaintext; for TLS, set NORIKV_CERTS_DIR or pass WithCAFile, and omit http://. "
	}
	return &Error{Code: ErrUnauthenticated, Message: message + s.token.advice()}
}

// refusal returns the error for callers if no node is connected and waiting cannot help: a node has rejected the token
// or belongs to another cluster, or TLS has failed with every node. The caller holds c.mu.
func (c *core) refusal() *Error {
	var unauthenticated *Error
	refused, hasForeign := 0, false
	for _, p := range c.endpoints {
		switch {
		case p.state != disconnected:
			return nil
		case p.refusal == nil:
			continue
		case p.refusal.Code == ErrUnauthenticated:
			message := p.address + ": " + p.refusal.Message
			unauthenticated = &Error{Code: ErrUnauthenticated, Message: message, cause: p.refusal.cause, final: true}
		case p.refusal.Code == ErrClusterMismatch:
			hasForeign = true
		}
		refused++
	}
	switch {
	case unauthenticated != nil:
		return unauthenticated
	case hasForeign:
		return &Error{Code: ErrClusterMismatch, Message: "No node of the cluster is reachable: " + c.reasons()}
	case refused == len(c.endpoints):
		return &Error{Code: ErrUnavailable, Message: "TLS failed: " + c.reasons(), final: true}
	}
	return nil
}

// refuseQueued fails the queued operations if there is a refusal. Every node gets a new attempt between two refusals,
// so that a corrected token or CA takes effect for the next operation. The caller holds c.mu.
func (c *core) refuseQueued(completed []*call) []*call {
	refusal := c.refusal()
	if refusal == nil || slices.ContainsFunc(c.endpoints, func(p *pipeline) bool { return !p.tried }) {
		return completed
	}
	for _, p := range c.endpoints {
		p.tried = false
	}
	c.refused = true
	c.decide()
	for o := c.queue.head; o != nil; o = c.queue.head {
		completed = c.settle(o, refusal, completed)
	}
	return completed
}
