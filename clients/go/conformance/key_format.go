package main

import (
	"context"
	"errors"
	"strconv"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
)

var keyParts = map[string]norikv.KeyPart{
	"<text>": norikv.KeyText, "<tag>": norikv.KeyTag, "<integer>": norikv.KeyInteger, "<float>": norikv.KeyFloat,
	"<date>": norikv.KeyDate, "<int64>": norikv.KeyInt64,
}

func keyFormat(ctx context.Context, db *norikv.Client, r request) (response, error) {
	var layout, values []any
	var parts []norikv.KeyPart
	for _, each := range r.Layout {
		if part, isPart := keyParts[each]; isPart {
			layout, parts = append(layout, part), append(parts, part)
		} else {
			layout = append(layout, each)
		}
	}
	next := func(text string) any {
		integer, err := strconv.ParseInt(text, 10, 64)
		if errors.Is(err, strconv.ErrRange) && parts[len(values)] == norikv.KeyInt64 {
			// No int64 holds it, so the format must refuse it as text.
			return text
		}
		float, _ := strconv.ParseFloat(text, 64)
		instant := time.UnixMilli(integer).In(time.FixedZone("", 7200))
		return []any{text, text, integer, float, instant, integer}[parts[len(values)]]
	}
	for _, text := range r.Parts {
		values = append(values, next(text))
	}
	format := norikv.NewKeyFormat(layout...)
	if r.Bounds != nil {
		bounds := map[string]any{}
		for name, text := range r.Bounds {
			bounds[name] = next(text)
		}
		keys, err := format.Range(norikv.KeyBounds{From: bounds["from"], To: bounds["to"], Before: bounds["before"]}, values...)
		if err != nil {
			return nil, err
		}
		if r.Delete {
			deleted, err := db.DeleteRange(ctx, keys)
			return response{"deleted": deleted}, err
		}
		return counted(db.Count(ctx, keys))
	}
	var err error
	if r.Text != nil {
		if values, err = format.Parse(*r.Text); err != nil {
			return nil, err
		}
	}
	key, err := format.Key(values...)
	return response{"text": key}, err
}
