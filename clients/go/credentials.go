package norikv

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"
)

// The errors in this file continue a sentence that starts with the source of the token or CA. None contains a token.

const (
	fileBytesMax   = 1 << 20
	tokenLengthMax = 4096
)

var errNotUTF8 = errors.New("is not UTF-8 text; save it as UTF-8")

// parseToken strips a byte order mark and surrounding white space.
func parseToken(text string) (string, error) {
	if !utf8.ValidString(text) {
		return "", errNotUTF8
	}
	token := strings.TrimSpace(strings.TrimLeft(text, "\ufeff"))
	if token == "" {
		return "", errors.New("is empty; it must hold a token, as printed by `norikv user add`")
	}
	if len(token) > tokenLengthMax || strings.ContainsFunc(token, func(r rune) bool { return r < '!' || r > '~' }) {
		return "", fmt.Errorf("is not a token: a token is one word of at most %d printable ASCII characters. "+
			"Remove everything else", tokenLengthMax)
	}
	return token, nil
}

const beginCertificate = "-----BEGIN CERTIFICATE-----"

var certificatePattern = regexp.MustCompile(beginCertificate + `([A-Za-z0-9+/=\s]*)-----END CERTIFICATE-----`)

// parseCA reads the certificates of a PEM bundle, and ignores text around them. Unlike AppendCertsFromPEM, it does not
// skip a damaged certificate.
func parseCA(text string) (*x509.CertPool, error) {
	if !utf8.ValidString(text) {
		return nil, errNotUTF8
	}
	if !strings.Contains(text, beginCertificate) {
		return nil, errors.New("contains no PEM certificate; use the cluster's ca.crt")
	}
	damaged := errors.New("contains an incomplete or damaged certificate; copy the cluster's ca.crt again")
	matches := certificatePattern.FindAllStringSubmatch(text, -1)
	if len(matches) != strings.Count(text, beginCertificate) {
		return nil, damaged
	}
	pool := x509.NewCertPool()
	for _, match := range matches {
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(match[1]), ""))
		if err != nil {
			return nil, damaged
		}
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, damaged
		}
		pool.AddCert(certificate)
	}
	return pool, nil
}

// credentialFile is read again for each use. While it is unusable, as in mid-rotation, its last good value applies.
type credentialFile[T any] struct {
	path  string
	parse func(string) (T, error)

	mu    sync.Mutex
	value T
}

func newCredentialFile[T any](path string, parse func(string) (T, error)) *credentialFile[T] {
	// The program may change its working directory.
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	return &credentialFile[T]{path: path, parse: parse}
}

// read returns the last good value, which is zero if there is none, and why the file is unusable now.
func (f *credentialFile[T]) read() (T, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	text, err := readText(f.path)
	if err != nil {
		return f.value, err
	}
	value, err := f.parse(text)
	if err == nil {
		f.value = value
	}
	return f.value, err
}

func readText(path string) (string, error) {
	var data []byte
	file, err := os.Open(path)
	if err == nil {
		defer file.Close()
		data, err = io.ReadAll(io.LimitReader(file, fileBytesMax+1))
	}
	if failure, ok := errors.AsType[*fs.PathError](err); ok {
		err = failure.Err
	}
	if err != nil {
		return "", fmt.Errorf("cannot be read: %v. Check the path and its permissions", err)
	}
	if len(data) > fileBytesMax {
		return "", errors.New("is larger than 1 MiB; check the path")
	}
	return string(data), nil
}
