package norikv

import (
	"bytes"
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// These functions prevent the silent losses of encoding/json. clients/views.md has the rules.

// exactDigitsMax is the length up to which a float64 keeps every integer.
const exactDigitsMax = 15

// decodeJSON is json.Unmarshal, but an any gets a json.Number if a float64 would change the digits of an integer.
func decodeJSON(text []byte, target any) error {
	if !hasLongNumber(text) {
		return json.Unmarshal(text, target)
	}
	return jsonv2.Unmarshal(text, target, json.DefaultOptionsV1(), exactIntegers)
}

var exactIntegers = jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(func(from *jsontext.Decoder, to *any) error {
	if from.PeekKind() != '0' {
		return errors.ErrUnsupported
	}
	text, err := from.ReadValue()
	*to = numberOf(json.Number(text))
	return err
}))

// numberOf returns a float64, unless that would change the number.
func numberOf(number json.Number) any {
	float, err := number.Float64()
	if err != nil {
		return number
	}
	if len(number) > exactDigitsMax && !strings.ContainsAny(string(number), ".eE") {
		if written, _ := json.Marshal(float); string(written) != string(number) {
			return number
		}
	}
	return float
}

// escapes matches a surrogate pair, an unpaired surrogate as its group, or the start of any other escape.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.`)

// losesSurrogate reports whether decoding valid JSON has replaced an unpaired surrogate in target.
func losesSurrogate(text []byte, target any) bool {
	if !bytes.Contains(text, []byte(`\ud`)) && !bytes.Contains(text, []byte(`\uD`)) {
		return false
	}
	if !slices.ContainsFunc(escapes.FindAllSubmatch(text, -1), func(match [][]byte) bool { return match[1] != nil }) {
		return false
	}
	decoded, err := json.Marshal(target)
	return err != nil || bytes.ContainsRune(decoded, utf8.RuneError)
}

func hasLongNumber(text []byte) bool {
	digits := 0
	for _, char := range text {
		if char-'0' > 9 {
			digits = 0
		} else if digits++; digits > exactDigitsMax {
			return true
		}
	}
	return false
}

// visits holds the pointers, maps and slices that a walk has entered, so that it ends in spite of cycles.
type visits map[visit]bool

type visit struct {
	address uintptr
	length  int
	of      reflect.Type
}

func (seen visits) isFirst(v reflect.Value) bool {
	at := visit{of: v.Type()}
	switch v.Kind() {
	case reflect.Slice:
		at.address, at.length = v.Pointer(), v.Len()
	case reflect.Pointer, reflect.Map:
		at.address = v.Pointer()
	default:
		return true
	}
	was := seen[at]
	seen[at] = true
	return !was
}

// encodeJSON is json.Marshal, but also refuses what that would silently lose, and its error has the path.
func encodeJSON(value any) ([]byte, error) {
	switch value.(type) {
	case []byte:
		return nil, errors.New("$ is a []byte, which would become base64; use Put, or json.RawMessage")
	case Entry, *Entry:
		return nil, errors.New("$ is an Entry; pass its Value to Put")
	}
	text, err := json.Marshal(value)
	// A struct without exported fields leaves {} in the text, and invalid UTF-8 leaves U+FFFD.
	if err == nil && !bytes.Contains(text, []byte("{}")) && !bytes.Contains(text, []byte("\ufffd")) {
		return text, nil
	}
	switch loss := findLoss(reflect.ValueOf(value), visits{}); {
	case loss == "" && err == nil:
		return text, nil
	case loss == "":
		return nil, jsonError{err}
	case err == nil:
		return nil, fmt.Errorf("$%s", loss)
	default:
		return nil, fmt.Errorf("$%s (%w)", loss, jsonError{err})
	}
}

// findLoss returns the rest of the path to a part without a JSON form, followed by the reason, or else "".
func findLoss(v reflect.Value, seen visits) string {
	if !v.IsValid() || encodesItself(v) || !seen.isFirst(v) {
		return ""
	}
	switch v.Kind() {
	case reflect.Float32, reflect.Float64:
		if float := v.Float(); math.IsNaN(float) || math.IsInf(float, 0) {
			return fmt.Sprint(" is ", float)
		}
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return " is not valid UTF-8; use []byte"
		}
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return fmt.Sprint(" has the type ", v.Type())
	case reflect.Interface, reflect.Pointer:
		return findLoss(v.Elem(), seen)
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			if loss := findLoss(v.Index(i), seen); loss != "" {
				return fmt.Sprintf("[%d]%s", i, loss)
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			if key.Kind() == reflect.String && !utf8.ValidString(key.String()) {
				return " has a key that is not valid UTF-8"
			}
			if loss := findLoss(element, seen); loss != "" {
				return pathStep(fmt.Sprint(key)) + loss
			}
		}
	case reflect.Struct:
		return findLossInStruct(v, seen)
	}
	return ""
}

func findLossInStruct(v reflect.Value, seen visits) string {
	// The state of a mutex is no content.
	isOpaque := v.Type().PkgPath() != "sync" || v.Type().Name() == "Map"
	for field, value := range v.Fields() {
		isOpaque = isOpaque && !field.IsExported() && !(field.Anonymous && hasExportedFields(field.Type))
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if !isJSONField(field) || (strings.Contains(options, "omitzero") && value.IsZero()) {
			continue
		}
		step := ""
		if name != "" {
			step = pathStep(name)
		} else if !field.Anonymous || structOf(field.Type) == nil {
			step = pathStep(field.Name)
		} else if !hasExportedFields(field.Type) {
			// The embedded struct's fields are private state of v.
			continue
		}
		if loss := findLoss(value, seen); loss != "" {
			return step + loss
		}
	}
	if isOpaque && !v.IsZero() {
		return fmt.Sprintf(" has the type %v, which has no exported fields", v.Type())
	}
	return ""
}

var plainName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

func pathStep(name string) string {
	if plainName.MatchString(name) {
		return "." + name
	}
	return fmt.Sprintf("[%q]", name)
}

// isJSONField reports whether encoding/json reads and writes a field, or those that it embeds.
func isJSONField(field reflect.StructField) bool {
	return (field.IsExported() || (field.Anonymous && structOf(field.Type) != nil)) && field.Tag.Get("json") != "-"
}

// structOf returns the struct type that t is or points to, or nil.
func structOf(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	return t
}

func hasExportedFields(t reflect.Type) bool {
	if t = structOf(t); t != nil {
		for _, field := range reflect.VisibleFields(t) {
			if field.IsExported() {
				return true
			}
		}
	}
	return false
}

// encodesItself follows encoding/json, which calls a method of the pointer only on an addressable value.
func encodesItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && t.Kind() != reflect.Pointer && t.Kind() != reflect.Interface {
		t = reflect.PointerTo(t)
	}
	return t.Implements(reflect.TypeFor[json.Marshaler]()) || t.Implements(reflect.TypeFor[jsonv2.MarshalerTo]()) ||
		t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) || t.Implements(reflect.TypeFor[encoding.TextAppender]())
}
