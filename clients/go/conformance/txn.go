package main

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"

	norikv "github.com/norikv/norikv/clients/go"
)

type check struct {
	Key     []byte  `json:"key"`
	Version *string `json:"version"`
	Absent  bool    `json:"absent"`
	Present bool    `json:"present"`
}

func (c check) build() (norikv.Check, error) {
	switch key := string(c.Key); {
	case c.Version != nil && !c.Absent && !c.Present:
		var version norikv.Version
		err := version.UnmarshalText([]byte(*c.Version))
		return norikv.HasVersion(key, version), err
	case c.Version == nil && c.Absent && !c.Present:
		return norikv.Absent(key), nil
	case c.Version == nil && !c.Absent && c.Present:
		return norikv.Present(key), nil
	}
	return norikv.Check{}, nil
}

// forIncrement reports the numbers that the compiler would reject.
func (r request) forIncrement() (by int64, options []norikv.IncrementOption, err error) {
	options, err = optionsFor[norikv.IncrementOption](r.forPut())
	parse := func(number *json.Number) int64 {
		value, failure := number.Int64()
		if failure != nil {
			err = invalid(failure.Error())
		}
		return value
	}
	if by = 1; r.By != nil {
		by = parse(r.By)
	}
	if r.Min != nil {
		options = append(options, norikv.Min(parse(r.Min)))
	}
	if r.Max != nil {
		options = append(options, norikv.Max(parse(r.Max)))
	}
	return by, options, err
}

func (r request) write() (norikv.Operation, error) {
	switch r.Op = r.Type; r.Type {
	case "put", "putJson", "delete":
		return r.operation()
	case "increment":
		by, options, err := r.forIncrement()
		return norikv.Increment(string(r.Key), by, options...), err
	case "touch":
		ttl, err := r.ttl()
		return norikv.Touch(string(r.Key), ttl), err
	}
	return norikv.Operation{}, nil
}

func txn(ctx context.Context, db *norikv.Client, r request) (response, error) {
	levels, err := optionsFor[norikv.LevelOption](r.level(), nil)
	if err != nil {
		return nil, err
	}
	t := db.Txn(ctx, levels...).Get(stringsOf(r.Reads)...)
	for _, each := range r.Checks {
		check, err := each.build()
		if err != nil {
			return nil, err
		}
		t.If(check)
	}
	for _, each := range r.Writes {
		write, err := each.write()
		if err != nil {
			return nil, err
		}
		t.Then(write)
	}
	result, err := t.Commit()
	if failure := result.Failure; !result.Succeeded {
		rejection := response{
			"committed": false, "reason": failure.Reason, "index": failure.Index, "key": []byte(failure.Key),
		}
		if failure.Current != (norikv.Version{}) {
			rejection["current"] = failure.Current
		}
		return rejection, err
	}
	reads, writes := make([]response, len(result.Reads)), make([]response, len(result.Writes))
	for i, read := range result.Reads {
		if read.Found {
			reads[i] = valueOf(read.Entry)
		}
	}
	for i, write := range result.Writes {
		writes[i] = withExpiry(response{"version": write.Version}, write.ExpiresAt)
		switch r.Writes[i].Type {
		case "delete":
			writes[i]["deleted"] = write.Deleted
		case "increment":
			writes[i]["value"] = strconv.FormatInt(write.Value, 10)
		}
	}
	return response{"committed": true, "reads": reads, "writes": writes}, nil
}

func touch(ctx context.Context, db *norikv.Client, r request) (response, error) {
	ttl, err := r.ttl()
	var options []norikv.VersionOption
	if r.IfVersion != nil {
		var version norikv.Version
		err = cmp.Or(err, version.UnmarshalText([]byte(*r.IfVersion)))
		options = append(options, norikv.IfVersion(version))
	}
	if err != nil {
		return nil, err
	}
	found, err := db.Touch(ctx, string(r.Key), ttl, options...)
	return response{"found": found}, err
}
