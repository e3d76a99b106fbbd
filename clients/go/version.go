package norikv

import (
	"bytes"
	"cmp"
	"regexp"
	"strconv"
	"strings"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// versionBits limits terms and indexes, which frames carry as doubles.
const versionBits = 53

// Version is the version of a key. Each write assigns a greater one. Pass it unchanged to [IfVersion].
type Version struct {
	Term  uint64
	Index uint64
}

func versionOf(v *norikvpb.Version) Version { return Version{v.GetTerm(), v.GetIndex()} }

// check rejects a version that no node can have returned.
func (v Version) check() error {
	if v == (Version{}) {
		return invalid("The version is zero, so nothing was sent. For a key that does not exist, use IfAbsent, " +
			"Absent or Update")
	}
	if max(v.Term, v.Index) >= 1<<versionBits {
		return invalid("The version %v is out of range; pass one that a read or write has returned", v)
	}
	return nil
}

// Compare returns -1, 0 or +1 as v is older than, equal to or newer than other. Both must belong to the same key.
func (v Version) Compare(other Version) int {
	return cmp.Or(cmp.Compare(v.Term, other.Term), cmp.Compare(v.Index, other.Index))
}

// String formats the version as term.index, such as 3.14.
func (v Version) String() string {
	return strconv.FormatUint(v.Term, 10) + "." + strconv.FormatUint(v.Index, 10)
}

// MarshalText encodes the version like [Version.String], also in JSON.
func (v Version) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

var (
	quotedOrSpace = regexp.MustCompile(`"([\w.]+)"|\s`)
	versionForms  = []*regexp.Regexp{
		regexp.MustCompile(`^(?P<term>\d+)\.(?P<index>\d+)$`),
		regexp.MustCompile(`^\[ *(?P<term>\d+) *, *(?P<index>\d+) *\]$`),
		regexp.MustCompile(`^\{ *term *: *(?P<term>\d+) *, *index *: *(?P<index>\d+) *\}$`),
		regexp.MustCompile(`^\{ *index *: *(?P<index>\d+) *, *term *: *(?P<term>\d+) *\}$`),
	}
)

// UnmarshalText parses the format of [Version.String], or a version in the JSON of any SDK. Other text is an
// [ErrInvalidArgument].
func (v *Version) UnmarshalText(text []byte) error {
	bare := strings.TrimSpace(quotedOrSpace.ReplaceAllString(string(text), " $1 "))
	for _, form := range versionForms {
		if parts := form.FindStringSubmatch(bare); parts != nil {
			term, errTerm := strconv.ParseUint(parts[form.SubexpIndex("term")], 10, versionBits)
			index, errIndex := strconv.ParseUint(parts[form.SubexpIndex("index")], 10, versionBits)
			if errTerm == nil && errIndex == nil {
				*v = Version{term, index}
				return nil
			}
		}
	}
	return invalid("%q is not a version; expected term.index, such as 3.14", text)
}

// UnmarshalJSON reads a version as any SDK or route writes it. It refuses a number, which cannot tell 3.1 from 3.10.
func (v *Version) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return nil
	}
	if !bytes.ContainsAny(data, `"[{`) {
		return invalid("%s is not a version; expected a string such as \"3.14\"", data)
	}
	return v.UnmarshalText(data)
}
