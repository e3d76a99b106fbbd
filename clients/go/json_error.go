package norikv

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// jsonError describes an error of the json package, whose own text may quote the value. It has no Unwrap, so that a
// logger which walks the causes does not find that text.
type jsonError struct{ hidden error }

func (e jsonError) Error() string {
	switch err := e.hidden.(type) {
	case *json.SyntaxError:
		return fmt.Sprintf("invalid syntax at byte %d", err.Offset)
	case *json.UnmarshalTypeError:
		kind, _, _ := strings.Cut(err.Value, " ")
		return fmt.Sprintf("the %s at byte %d does not fit the type %v", kind, err.Offset, err.Type)
	case *json.MarshalerError:
		return fmt.Sprintf("the type %v failed to encode itself", err.Type)
	case *json.UnsupportedTypeError:
		return err.Error()
	}
	return fmt.Sprintf("a %T, which errors.As yields", e.hidden)
}

func (e jsonError) Is(target error) bool { return errors.Is(e.hidden, target) }

func (e jsonError) As(target any) bool { return errors.As(e.hidden, target) }
