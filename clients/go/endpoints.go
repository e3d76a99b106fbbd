package norikv

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

const defaultPort = "7447"

// parseEndpoints accepts host:port, host and http://host:port, and comma-separated lists of them.
func parseEndpoints(endpoints []string) ([]string, error) {
	var addresses []string
	for _, endpoint := range strings.Split(strings.Join(endpoints, ","), ",") {
		text := strings.TrimSpace(endpoint)
		if text == "" {
			continue
		}
		if strings.HasPrefix(text, "https://") {
			return nil, invalid("The endpoint %q requires TLS, which nodes do not support; use host:port", text)
		}
		address, valid := addressOf(strings.TrimSuffix(strings.TrimPrefix(text, "http://"), "/"))
		if !valid {
			return nil, invalid("The endpoint %q is not host:port; use an address like 127.0.0.1:%s", text, defaultPort)
		}
		if !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	if len(addresses) == 0 {
		return nil, invalid("There are no endpoints; pass at least one address, like 127.0.0.1:%s", defaultPort)
	}
	return addresses, nil
}

func addressOf(text string) (string, bool) {
	if bare, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return net.JoinHostPort(bare.String(), defaultPort), true
	}
	if !strings.Contains(text, ":") {
		text += ":" + defaultPort
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil || host == "" || strings.ContainsAny(host, "/@?# ") {
		return "", false
	}
	number, err := strconv.ParseUint(port, 10, 16)
	return net.JoinHostPort(host, port), err == nil && number > 0
}
