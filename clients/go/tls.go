package norikv

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// WithTLS connects with TLS and this configuration. With nil, the client trusts the system's CAs.
//
// Without any TLS option, the client uses TLS if the endpoints start with https:// or NORIKV_CERTS_DIR is set. It then
// trusts ca.crt in that directory, or else the system's CAs.
func WithTLS(config *tls.Config) Option {
	return func(s *settings) { s.tls.config = cmp.Or(config.Clone(), &tls.Config{}) }
}

// WithCAFile connects with TLS, and trusts the CA certificates in a PEM file. Each new connection reads the file again.
func WithCAFile(path string) Option {
	return func(s *settings) { s.tls.caFile, s.tls.ca = &path, nil }
}

// WithCA connects with TLS, and trusts these CA certificates in PEM format.
func WithCA(pem []byte) Option {
	text := string(pem)
	return func(s *settings) { s.tls.caFile, s.tls.ca = nil, &text }
}

// WithServerName connects with TLS, and sets the name that the nodes' certificates must contain. By default, that is
// the host of each endpoint.
func WithServerName(name string) Option { return func(s *settings) { s.tls.serverName = &name } }

// WithoutTLS connects in plaintext even if NORIKV_CERTS_DIR is set.
func WithoutTLS() Option { return func(s *settings) { s.tls.off = true } }

type tlsSettings struct {
	off        bool
	config     *tls.Config
	caFile, ca *string
	serverName *string
}

// trust holds the CAs and the name against which a client verifies nodes.
type trust struct {
	config *tls.Config
	// file replaces config.RootCAs if it is not nil.
	file *credentialFile[*x509.CertPool]
	// source names the CAs in messages.
	source string
	// explicit means that the program asked for TLS, not only the environment.
	explicit bool
}

// resolveTrust returns nil for plaintext. Options and the endpoints' scheme take precedence over the environment.
func resolveTrust(s *settings, scheme string, lookup lookupEnv) (*trust, error) {
	set := s.tls
	on := set.config != nil || set.caFile != nil || set.ca != nil || set.serverName != nil
	directory, hasDirectory := lookup("NORIKV_CERTS_DIR")
	switch {
	case set.serverName != nil && *set.serverName == "":
		return nil, invalid("The argument of WithServerName is empty; to verify the host of each endpoint, omit it")
	case on && set.off:
		return nil, invalid("WithoutTLS contradicts another TLS option; remove one of them")
	case on && scheme == "http", set.off && scheme == "https":
		return nil, invalid("The TLS options contradict the %s:// endpoints; remove one of them", scheme)
	case set.off, scheme == "http", !on && scheme == "" && !hasDirectory:
		return nil, nil
	case !on && scheme == "" && directory == "":
		return nil, invalid("NORIKV_CERTS_DIR is empty. Set it to the directory with the cluster's ca.crt, " +
			"or unset it for plaintext")
	}
	t := &trust{
		config:   cmp.Or(set.config.Clone(), &tls.Config{}),
		source:   "the system's trust store",
		explicit: on || scheme == "https",
	}
	if set.serverName != nil {
		t.config.ServerName = *set.serverName
	}
	var err error
	switch {
	case set.ca != nil:
		t.source = "the argument of WithCA"
		t.config.RootCAs, err = parseCA(*set.ca)
	case set.caFile != nil:
		t.source, t.file = *set.caFile, newCredentialFile(*set.caFile, parseCA)
	case t.config.RootCAs != nil:
		t.source = "the RootCAs of WithTLS"
	case set.config == nil && directory != "":
		path := filepath.Join(directory, "ca.crt")
		t.source, t.file = path+" (NORIKV_CERTS_DIR)", newCredentialFile(path, parseCA)
	}
	// Dial options may bring their own transport security, and then the environment's CA is never needed.
	if t.file != nil && (t.explicit || len(s.dial) == 0) {
		_, err = t.file.read()
	}
	if err != nil {
		return nil, invalid("Cannot use TLS: %s %v", t.source, err)
	}
	return t, nil
}

// current returns the configuration for a new connection, or nil if the CA file has never been usable. problem is why
// that file is unusable now.
func (t *trust) current() (config *tls.Config, problem error) {
	if config = t.config.Clone(); t.file != nil {
		if config.RootCAs, problem = t.file.read(); config.RootCAs == nil {
			return nil, problem
		}
	}
	return config, problem
}

// handshaker is the default transport credentials of one ClientConn. It keeps the cause of a failed TLS handshake,
// which gRPC reports only as text.
type handshaker struct {
	// The plaintext credentials, which also supply the methods that a client does not use.
	credentials.TransportCredentials
	// trust is nil for plaintext.
	trust *trust
	// refusal is set if the latest handshake failed, and waiting cannot help.
	refusal atomic.Pointer[Error]
	// received counts the bytes read from connections.
	received *atomic.Int64
}

func newHandshaker(trust *trust, received *atomic.Int64) *handshaker {
	return &handshaker{TransportCredentials: insecure.NewCredentials(), trust: trust, received: received}
}

func (h *handshaker) Info() credentials.ProtocolInfo {
	if h.trust == nil {
		return h.TransportCredentials.Info()
	}
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

func (h *handshaker) Clone() credentials.TransportCredentials { return h }

func (h *handshaker) ClientHandshake(
	ctx context.Context, authority string, raw net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	dialed, isTLS := raw.(*tls.Conn)
	raw = countedConn{raw, h.received}
	if isTLS && (h.trust == nil || !h.trust.explicit) {
		// The program's own dialer has set up TLS.
		level := credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}
		return raw, credentials.TLSInfo{State: dialed.ConnectionState(), CommonAuthInfo: level}, nil
	}
	if h.trust == nil {
		return h.TransportCredentials.ClientHandshake(ctx, authority, raw)
	}
	config, problem := h.trust.current()
	if config == nil {
		refusal := &Error{Code: ErrUnavailable, Message: fmt.Sprintf("%s %v", h.trust.source, problem)}
		h.refusal.Store(refusal)
		return nil, nil, refusal
	}
	conn, info, err := credentials.NewTLS(config).ClientHandshake(ctx, cmp.Or(config.ServerName, authority), raw)
	h.refusal.Store(h.trust.explain(err, problem))
	return conn, info, err
}

// explain names the cause and fix of a failed handshake. It returns nil if the failure may be transient. problem is why
// the CA file is unusable now.
func (t *trust) explain(err, problem error) *Error {
	var message string
	failure, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		message = "the endpoint does not use TLS. Start the node with --certs-dir, " +
			"or connect in plaintext with WithoutTLS"
	} else if !unverified {
		return nil
	} else if cause, ok := errors.AsType[x509.HostnameError](err); ok {
		message = "the node's certificate is not valid for " + cause.Host + ". Connect by a name that it lists, " +
			"pass WithServerName, or reissue it for this host with `norikv cert node`"
	} else if cause, ok := errors.AsType[x509.CertificateInvalidError](err); ok && cause.Reason == x509.Expired {
		message = "the node's certificate has expired or is not valid yet (" + cause.Detail + "). " +
			"Renew it with `norikv cert node`, or correct this machine's clock"
	} else {
		fix := "Use the cluster's ca.crt in NORIKV_CERTS_DIR or WithCAFile"
		if problem != nil {
			fix = "That file now " + problem.Error()
		}
		message = fmt.Sprintf("the node's certificate is not trusted by %s (%v). %s", t.source, failure.Err, fix)
	}
	return &Error{Code: ErrUnavailable, Message: message}
}
