package norikv

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

const defaultPort = "7447"

// parseEndpoints accepts host:port and host, optionally after https:// or http://, and comma-separated lists of them.
// The scheme is empty if no endpoint has one.
func parseEndpoints(endpoints []string) (addresses []string, scheme string, err error) {
	for endpoint := range strings.SplitSeq(strings.Join(endpoints, ","), ",") {
		text := strings.TrimSpace(endpoint)
		if text == "" {
			continue
		}
		rest := text
		before, after, _ := strings.Cut(text, "://")
		if own := strings.ToLower(before); after != "" && (own == "http" || own == "https") {
			if scheme != "" && scheme != own {
				return nil, "", invalid("The endpoints mix http:// and https://; use one of them for all")
			}
			scheme, rest = own, after
		}
		address, valid := addressOf(strings.TrimSuffix(rest, "/"))
		if !valid {
			return nil, "", invalid("The endpoint %q is not host:port; use an address like 127.0.0.1:%s",
				text, defaultPort)
		}
		if !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	if len(addresses) == 0 {
		return nil, "", invalid("There are no endpoints; pass at least one address, like 127.0.0.1:%s", defaultPort)
	}
	return addresses, scheme, nil
}

// isLoopback decides by the text alone, because another name may resolve differently when gRPC connects.
func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || (err == nil && ip.IsLoopback())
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
