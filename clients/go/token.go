package norikv

import (
	"context"
	"fmt"
	"os"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// WithToken authenticates with a token. Without this option or [WithTokenFunc], the client uses NORIKV_TOKEN, or the
// file NORIKV_TOKEN_FILE, which it reads again for each new stream. Beyond loopback, a token requires TLS. An
// empty token means none.
func WithToken(token string) Option {
	return func(s *settings) { s.token, s.tokenFunc = &token, nil }
}

// WithTokenFunc authenticates with tokens that can change. The client calls fetch for each new stream, possibly from
// several goroutines at once, and once more after a node has rejected the token. Closing the client cancels ctx.
func WithTokenFunc(fetch func(ctx context.Context) (string, error)) Option {
	if fetch == nil {
		// Connect refuses a nil option.
		return nil
	}
	return func(s *settings) { s.token, s.tokenFunc = nil, fetch }
}

// tokenSource supplies the token of each new stream. Only closures hold tokens, so that fmt cannot print one.
type tokenSource struct {
	name  string
	fetch func(context.Context) (string, error)
	// problem reports why a token file is unusable now. It is nil for other sources.
	problem func() error
}

// resolveToken returns nil if there is no token. Options take precedence over the environment.
func resolveToken(s *settings, lookup lookupEnv) (*tokenSource, error) {
	text, _ := lookup("NORIKV_TOKEN")
	path, _ := lookup("NORIKV_TOKEN_FILE")
	switch {
	case s.tokenFunc != nil:
		return callbackToken(s.tokenFunc), nil
	case s.token != nil && *s.token == "":
		return nil, nil
	case s.token != nil:
		return fixedToken("the argument of WithToken", *s.token)
	case text != "" && path != "":
		return nil, invalid("NORIKV_TOKEN and NORIKV_TOKEN_FILE are both set; unset one")
	case text != "":
		return fixedToken("NORIKV_TOKEN", text)
	case path != "":
		return fileToken(path)
	}
	return nil, nil
}

func fixedToken(name, text string) (*tokenSource, error) {
	token, err := parseToken(text)
	if err != nil {
		return nil, invalid("Cannot use a token: %s %v", name, err)
	}
	return &tokenSource{name: name, fetch: func(context.Context) (string, error) { return token, nil }}, nil
}

func fileToken(path string) (*tokenSource, error) {
	if _, err := os.Stat(path); err != nil && strings.Contains(path, "nkv_") {
		return nil, invalid("NORIKV_TOKEN_FILE holds a token, not a path; use NORIKV_TOKEN")
	}
	file := newCredentialFile(path, parseToken)
	source := &tokenSource{
		name: path + " (NORIKV_TOKEN_FILE)",
		fetch: func(context.Context) (string, error) {
			lastGood, _ := file.read()
			return lastGood, nil
		},
		problem: func() error {
			_, err := file.read()
			return err
		},
	}
	if err := source.problem(); err != nil {
		return nil, invalid("Cannot use a token: %s %v", source.name, err)
	}
	return source, nil
}

func callbackToken(callback func(context.Context) (string, error)) *tokenSource {
	return &tokenSource{name: "the token callback", fetch: func(ctx context.Context) (string, error) {
		text, err := callback(ctx)
		if err != nil {
			return "", fmt.Errorf("the token callback failed: %w", err)
		}
		token, err := parseToken(text)
		if err != nil {
			return "", fmt.Errorf("the result of the token callback %w", err)
		}
		return token, nil
	}}
}

// advice says what to check after a node has rejected the token.
func (t *tokenSource) advice() string {
	if t == nil {
		return "Pass WithToken, or set NORIKV_TOKEN or NORIKV_TOKEN_FILE"
	}
	if t.problem != nil {
		if err := t.problem(); err != nil {
			return fmt.Sprintf("The token came from %s, which now %v", t.name, err)
		}
	}
	return "The token came from " + t.name
}

// tokenKey is the context key of a stream's token.
type tokenKey struct{}

// bearer adds the token to a stream. It checks the connection itself, because dial options can replace the client's
// transport credentials. Per-RPC credentials from dial options come later, and override its header.
type bearer struct {
	// needsTLS means that the program asked for TLS, or has a token for an address beyond loopback.
	needsTLS bool
}

func (b bearer) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	info, _ := credentials.RequestInfoFromContext(ctx)
	if b.needsTLS && credentials.CheckSecurityLevel(info.AuthInfo, credentials.PrivacyAndIntegrity) != nil {
		return nil, status.Error(codes.Unauthenticated, "the connection is plaintext, so nothing was sent. "+
			"TLS options, and tokens beyond loopback, need TLS: check the credentials in WithDialOptions")
	}
	token, ok := ctx.Value(tokenKey{}).(func() string)
	// An interceptor may have set the header.
	if own, _ := metadata.FromOutgoingContext(ctx); !ok || len(own.Get("authorization")) > 0 {
		return nil, nil
	}
	return map[string]string{"authorization": "Bearer " + token()}, nil
}

func (bearer) RequireTransportSecurity() bool { return false }
