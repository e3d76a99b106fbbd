package norikv

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const testToken = "nkv_0123456789ab_secret"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// selfSigned returns a certificate for 127.0.0.1, and the same as PEM.
func selfSigned() (tls.Certificate, string) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, string(text)
}

func requireToken(token string) grpc.ServerOption {
	return grpc.StreamInterceptor(func(n any, s grpc.ServerStream, _ *grpc.StreamServerInfo,
		next grpc.StreamHandler) error {
		if !slices.Equal(metadata.ValueFromIncomingContext(s.Context(), "authorization"), []string{"Bearer " + token}) {
			return status.Error(codes.Unauthenticated, "Unknown token")
		}
		return next(n, s)
	})
}

func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, code Code, text string) {
	t.Helper()
	if !errors.Is(err, code) || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v, want %s with %q and without the token", err, code, text)
	}
}

// try connects to a node, and closes the client.
func try(t *testing.T, n *node, options ...Option) error {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	db, err := Connect(ctx, []string{n.address}, options...)
	if err != nil {
		return err
	}
	return db.Close()
}

// resolve applies options and variables without dialling.
func resolve(endpoint string, variables map[string]string, options ...Option) (*security, error) {
	var set settings
	for _, option := range options {
		option(&set)
	}
	addresses, scheme, err := parseEndpoints([]string{endpoint})
	if err != nil {
		return nil, err
	}
	return resolveSecurity(&set, addresses, scheme, func(name string) (string, bool) {
		value, isSet := variables[name]
		return value, isSet
	})
}

func asSaved(text string) [][]byte {
	windows := "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
	return [][]byte{[]byte(text), []byte(windows)}
}

func TestFilesInUTF16AreRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	writeFile(t, path, []byte("\xff\xfen\x00"))
	_, tokenErr := newCredentialFile(path, parseToken).read()
	_, caErr := newCredentialFile(path, parseCA).read()
	if !errors.Is(tokenErr, errNotUTF8) || !errors.Is(caErr, errNotUTF8) {
		t.Errorf("got %v and %v", tokenErr, caErr)
	}
}

func TestFilesMayHaveABOMAndCRLF(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, data := range asSaved(testToken + "\n") {
		writeFile(t, path, data)
		if token, err := newCredentialFile(path, parseToken).read(); token != testToken {
			t.Errorf("got %q, %v", token, err)
		}
	}
	_, first := selfSigned()
	_, second := selfSigned()
	want := x509.NewCertPool()
	want.AppendCertsFromPEM([]byte(first + second))
	file := newCredentialFile(path, parseCA)
	for _, data := range asSaved(first + "# the next CA\n" + second) {
		writeFile(t, path, data)
		if pool, err := file.read(); err != nil || !pool.Equal(want) {
			t.Errorf("the bundle was misread: %v", err)
		}
	}
	for end := len(first) + len(beginCertificate); end < len(first+second)-1; end += 7 {
		writeFile(t, path, []byte((first + second)[:end]))
		if pool, err := file.read(); err == nil || !pool.Equal(want) {
			t.Fatalf("a bundle cut at %d did not keep the last good value: %v", end, err)
		}
	}
}

func TestUnusableVariablesAreNamedWithoutTheToken(t *testing.T) {
	for text, variables := range map[string]map[string]string{
		"is not a token": {"NORIKV_TOKEN": "Bearer " + testToken},
		"is empty":       {"NORIKV_TOKEN": "\r\n"},
		"DIR is empty":   {"NORIKV_CERTS_DIR": ""},
		"both set":       {"NORIKV_TOKEN": testToken, "NORIKV_TOKEN_FILE": "token"},
		"not a path":     {"NORIKV_TOKEN_FILE": testToken},
		"cannot be read": {"NORIKV_CERTS_DIR": t.TempDir()},
	} {
		_, err := resolve("localhost", variables)
		wantError(t, err, ErrInvalidArgument, text)
	}
}

func TestOptionsAndSchemesOverrideTheVariables(t *testing.T) {
	variables := map[string]string{"NORIKV_CERTS_DIR": t.TempDir(), "NORIKV_TOKEN": testToken}
	if must(resolve("http://localhost", variables)).trust != nil {
		t.Error("http:// uses TLS")
	}
	if s := must(resolve("localhost", variables, WithoutTLS(), WithToken(""))); s.trust != nil || s.token != nil {
		t.Error("WithoutTLS or the empty token was ignored")
	}
	if must(resolve("localhost", variables, WithTLS(nil))).trust.file != nil {
		t.Error("WithTLS reads ca.crt")
	}
}

func TestATokenNeedsTLSBeyondLoopback(t *testing.T) {
	for _, host := range []string{"LOCALHOST", "127.8.8.8", "::1", "::ffff:127.0.0.1"} {
		must(resolve(host, nil, WithToken(testToken)))
	}
	for _, host := range []string{"db1", "192.0.2.1", "0.0.0.0", "127.0.0.1.example", "2001:db8::1"} {
		_, err := resolve("localhost,"+host, nil, WithToken(testToken))
		wantError(t, err, ErrInvalidArgument, "plaintext")

		// With dial options, the connection decides.
		s := must(resolve(host, nil, WithToken(testToken), WithDialOptions(grpc.WithUserAgent("test"))))
		_, plaintext, _ := insecure.NewCredentials().ClientHandshake(t.Context(), "", nil)
		ctx := credentials.NewContextWithRequestInfo(must(s.authorize(t.Context())),
			credentials.RequestInfo{AuthInfo: plaintext})
		if headers, err := s.bearerFor(net.JoinHostPort(host, defaultPort)).GetRequestMetadata(ctx); err == nil {
			t.Errorf("%s would receive %v", host, headers)
		}
		if printed := fmt.Sprintf("%+v %#v %v", s, s.token, ctx); strings.Contains(printed, "secret") {
			t.Errorf("the token is printed: %s", printed)
		}
	}
}

type ownToken struct{}

func (ownToken) RequireTransportSecurity() bool { return false }

func (ownToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + testToken}, nil
}

func TestDialOptionsOverrideTheVariables(t *testing.T) {
	certificate, ca := selfSigned()
	n := startNode(t, grpc.Creds(credentials.NewServerTLSFromCert(&certificate)), requireToken(testToken))
	config := &tls.Config{RootCAs: must(parseCA(ca)), NextProtos: []string{"h2"}}
	ownTLS := grpc.WithTransportCredentials(credentials.NewTLS(config))
	dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", n.address)
	})
	interceptor := grpc.WithStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn,
		method string, next grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+testToken)
		return next(ctx, desc, cc, method, options...)
	})
	// The directory has no ca.crt.
	t.Setenv("NORIKV_CERTS_DIR", t.TempDir())
	for name, each := range map[string]struct {
		variable string
		option   Option
	}{
		"WithTLS":               {testToken, WithTLS(config)},
		"transport credentials": {testToken, WithDialOptions(ownTLS)},
		"a TLS dialer":          {testToken, WithDialOptions(dialer)},
		"per-RPC credentials":   {"other", WithDialOptions(ownTLS, grpc.WithPerRPCCredentials(ownToken{}))},
		"an interceptor":        {"other", WithDialOptions(ownTLS, interceptor)},
	} {
		t.Setenv("NORIKV_TOKEN", each.variable)
		if err := try(t, n, each.option); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	wantError(t, try(t, n, WithDialOptions(interceptor)), ErrUnavailable, "cannot be read")
	plaintext := WithDialOptions(grpc.WithTransportCredentials(insecure.NewCredentials()))
	wantError(t, try(t, startNode(t), WithTLS(config), plaintext), ErrUnauthenticated, "plaintext")
}

func TestTheTokenCallbackIsCalledOnceMoreAfterARejection(t *testing.T) {
	n := startNode(t, requireToken(testToken))
	var calls atomic.Int32
	err := try(t, n, WithTokenFunc(func(context.Context) (string, error) {
		if calls.Add(1) == 1 {
			return "old", nil
		}
		return testToken, nil
	}))
	if err != nil || calls.Load() != 2 {
		t.Errorf("got %v after %d calls", err, calls.Load())
	}
	wantError(t, try(t, n, WithToken("old-secret")), ErrUnauthenticated, "Unknown token")
	sealed := errors.New("the vault is sealed")
	err = try(t, n, WithTokenFunc(func(context.Context) (string, error) { return "", sealed }))
	if !errors.Is(err, ErrUnauthenticated) || !errors.Is(err, sealed) {
		t.Errorf("got %v", err)
	}
}
