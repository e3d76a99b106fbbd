package norikv

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// KeyPart is a type of value in a [KeyFormat]. docs/formats/key-format.md specifies the bytes.
type KeyPart int

const (
	// KeyText is any string of valid UTF-8, in the order of its code points.
	KeyText KeyPart = iota
	// KeyTag is a string that is also the key's hash tag. Use it once, before the parts that you scan by.
	KeyTag
	// KeyInteger is an integer within ±(2^53 − 1). It is parsed as an int64.
	KeyInteger
	// KeyFloat is any float but NaN, or an integer that a float64 holds exactly. It is not readable in the key, and is
	// parsed as a float64.
	KeyFloat
	// KeyDate is a [time.Time] in the years 0 to 9999, rounded down to milliseconds.
	KeyDate
	// KeyInt64 is any signed 64-bit integer, such as a Snowflake ID. It is parsed as an int64.
	KeyInt64
)

const (
	keyDateLayout = "2006-01-02T15:04:05.000Z"
	tenTo16       = int64(1e16)
	tenTo19       = uint64(1e19)
	signBit       = uint64(1) << 63
)

var (
	keyPartPatterns = []string{`[^!]*!`, `\{[^}]+\}`, `-?\d{16}`, `[0-9a-f]{16}`, `.{24}`, `-?\d{19}`}
	keyPartTypes    = []string{
		"a string of valid UTF-8", "a string of valid UTF-8 that is not empty", "an integer within ±(2^53 - 1)",
		"a float but not NaN, or an integer that a float64 holds exactly (KeyInt64 holds any)",
		"a time.Time in the years 0 to 9999", "a signed 64-bit integer",
	}
	// keyPartLimits has the lowest and highest value of each type. A text has no highest, and a tag no order.
	keyPartLimits = [][2]any{
		KeyText:    {"", nil},
		KeyInteger: {int64(1 - 1<<53), int64(1<<53 - 1)},
		KeyFloat:   {math.Inf(-1), math.Inf(1)},
		KeyDate:    {time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(9999, 12, 31, 23, 59, 59, 999e6, time.UTC)},
		KeyInt64:   {int64(math.MinInt64), int64(math.MaxInt64)},
	}
	keyName        = regexp.MustCompile(`^[\w-]+$`)
	belowAmpersand = regexp.MustCompile(`[\x00-%]`)
	braceOrBar     = regexp.MustCompile(`[{|]`)
	tagEscapes     = regexp.MustCompile(`[%{}]`)
)

func escapeEach(characters *regexp.Regexp, text, lead string) string {
	return characters.ReplaceAllStringFunc(text, func(found string) string { return fmt.Sprintf("%s%%%02X", lead, found[0]) })
}

func (p KeyPart) encode(value any) (string, error) {
	v := reflect.ValueOf(value)
	isText := v.Kind() == reflect.String && utf8.ValidString(v.String())
	instant, isTime := value.(time.Time)
	if v.CanUint() && v.Uint() <= math.MaxInt64 {
		v = reflect.ValueOf(int64(v.Uint()))
	}
	if p == KeyFloat && v.CanInt() {
		if float, accuracy := new(big.Float).SetInt64(v.Int()).Float64(); accuracy == big.Exact {
			v = reflect.ValueOf(float)
		}
	}
	switch {
	case p == KeyText && isText:
		return escapeEach(braceOrBar, escapeEach(belowAmpersand, v.String(), ""), "|") + "!", nil
	case p == KeyTag && isText && v.Len() > 0:
		return "{" + escapeEach(tagEscapes, v.String(), "") + "}", nil
	case p == KeyInteger && v.CanInt() && v.Int() >= 0 && v.Int() < 1<<53:
		return fmt.Sprintf("%016d", v.Int()), nil
	case p == KeyInteger && v.CanInt() && v.Int() < 0 && v.Int() > -1<<53:
		return fmt.Sprintf("-%016d", tenTo16+v.Int()), nil
	case p == KeyInt64 && v.CanInt() && v.Int() >= 0:
		return fmt.Sprintf("%019d", v.Int()), nil
	case p == KeyInt64 && v.CanInt():
		return fmt.Sprintf("-%019d", tenTo19+uint64(v.Int())), nil
	case p == KeyFloat && v.CanFloat() && v.Float() >= 0:
		return fmt.Sprintf("%016x", math.Float64bits(v.Float())|signBit), nil
	case p == KeyFloat && v.CanFloat() && v.Float() < 0:
		return fmt.Sprintf("%016x", ^math.Float64bits(v.Float())), nil
	case p == KeyDate && isTime && instant.UTC().Year() >= 0 && instant.UTC().Year() <= 9999:
		return instant.UTC().Format(keyDateLayout), nil
	}
	return "", invalid("A key part must be %s, and this %T is not", keyPartTypes[p], value)
}

func (p KeyPart) decode(encoded string) (any, error) {
	switch p {
	case KeyText:
		return url.PathUnescape(strings.ReplaceAll(encoded[:len(encoded)-1], "|", ""))
	case KeyTag:
		return url.PathUnescape(encoded[1 : len(encoded)-1])
	case KeyInteger:
		digits, isNegative := strings.CutPrefix(encoded, "-")
		value, err := strconv.ParseInt(digits, 10, 64)
		if isNegative {
			value -= tenTo16
		}
		return value, err
	case KeyInt64:
		digits, isNegative := strings.CutPrefix(encoded, "-")
		value, err := strconv.ParseUint(digits, 10, 64)
		if isNegative {
			value -= tenTo19
		}
		return int64(value), err
	case KeyFloat:
		bits, err := strconv.ParseUint(encoded, 16, 64)
		if bits < signBit {
			return math.Float64frombits(^bits), err
		}
		return math.Float64frombits(bits ^ signBit), err
	}
	return time.Parse(keyDateLayout, encoded)
}

// KeyFormat builds readable keys that sort like the values in them: by their first part, then by their second, and so
// on. A wrong type or number of values is an [ErrInvalidArgument].
type KeyFormat struct {
	layout  []any
	parts   []KeyPart
	pattern *regexp.Regexp
}

// NewKeyFormat defines one kind of key from fixed names and types of parts:
//
//	var orders = norikv.NewKeyFormat("shop", norikv.KeyTag, "order", norikv.KeyDate, norikv.KeyInteger)
//
// It panics unless each element is a [KeyPart], or a string of ASCII letters, digits, _ and -.
func NewKeyFormat(layout ...any) KeyFormat {
	f, patterns := KeyFormat{layout: layout}, make([]string, len(layout))
	for i, each := range layout {
		if part, isPart := each.(KeyPart); isPart {
			f.parts, patterns[i] = append(f.parts, part), "("+keyPartPatterns[part]+")"
		} else if patterns[i], _ = each.(string); !keyName.MatchString(patterns[i]) {
			panic(invalid("Element %d of a key format must be a type or a word", i))
		}
	}
	f.pattern = regexp.MustCompile("^" + strings.Join(patterns, ":") + "$")
	return f
}

// Key returns the key of these values.
func (f KeyFormat) Key(values ...any) (string, error) {
	if len(values) != len(f.parts) {
		return "", invalid("The key has %d parts, not %d", len(f.parts), len(values))
	}
	prefix, err := f.prefixOf(values)
	return strings.TrimSuffix(prefix, ":"), err
}

// KeyBounds limits the part that follows those of a range. A nil field means the limit of its type. A tag has no
// order, and takes no bounds.
type KeyBounds struct {
	// From is the lowest value, and To the highest.
	From, To any
	// Before is the value above the highest. It excludes To.
	Before any
}

// Range selects the keys that begin with values, and whose next part is within the bounds. If the format starts
// with a part and there are no values, [Client.DeleteRange] needs both bounds.
func (f KeyFormat) Range(bounds KeyBounds, values ...any) (Range, error) {
	if len(values) >= len(f.parts) {
		return Range{}, invalid("A range takes fewer than %d parts", len(f.parts))
	}
	if bounds.To != nil && bounds.Before != nil {
		return Range{}, invalid("To and Before are mutually exclusive")
	}
	prefix, err := f.prefixOf(values)
	if err != nil {
		return Range{}, err
	}
	keys := Range{Prefix: prefix}
	keys.isOpen = prefix == "" && (bounds.From == nil || (bounds.To == nil && bounds.Before == nil))
	part := f.parts[len(values)]
	if part == KeyTag {
		if bounds.From != nil || bounds.To != nil || bounds.Before != nil {
			return Range{}, invalid("A tag has no order, so it takes no bounds; pass it as a value, or use KeyText")
		}
		keys.Start, keys.End = prefix+"{", prefix+"|"
		return keys, nil
	}
	from, to := cmp.Or(bounds.From, keyPartLimits[part][0]), cmp.Or(bounds.To, keyPartLimits[part][1])
	if keys.Start, _, err = f.spanOf(values, from); err != nil {
		return Range{}, err
	}
	if bounds.Before != nil {
		var encoded string
		encoded, err = part.encode(bounds.Before)
		keys.End = prefix + encoded
	} else if to != nil {
		_, keys.End, err = f.spanOf(values, to)
	}
	if err != nil {
		return Range{}, err
	}
	return keys, nil
}

// spanOf returns the inclusive and the exclusive bound of the keys that begin with values and next.
func (f KeyFormat) spanOf(values []any, next any) (start, end string, err error) {
	start, err = f.prefixOf(append(slices.Clip(values), next))
	stem := strings.TrimSuffix(start, ":")
	if len(values)+1 == len(f.parts) {
		return stem, stem + "\x00", err
	}
	// A semicolon follows the colon.
	return start, stem + ";", err
}

// Parse returns the values of a key. It refuses a key of another format.
func (f KeyFormat) Parse(key string) ([]any, error) {
	if match := f.pattern.FindStringSubmatch(key); match != nil {
		values := make([]any, len(f.parts))
		for i, part := range f.parts {
			// A value that cannot be decoded yields another key below.
			values[i], _ = part.decode(match[i+1])
		}
		if again, err := f.Key(values...); err == nil && again == key {
			return values, nil
		}
	}
	return nil, invalid("The key has another format").withKeys(key)
}

// prefixOf returns the key up to the first part that has no value, with its separator.
func (f KeyFormat) prefixOf(values []any) (prefix string, err error) {
	for _, each := range f.layout {
		encoded, _ := each.(string)
		if part, isPart := each.(KeyPart); isPart {
			if len(values) == 0 {
				break
			}
			if encoded, err = part.encode(values[0]); err != nil {
				return "", err
			}
			values = values[1:]
		}
		prefix += encoded + ":"
	}
	return prefix, nil
}
