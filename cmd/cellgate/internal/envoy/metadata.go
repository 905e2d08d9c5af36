package envoy

import (
	"fmt"
	"maps"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/cellserver/cellserver/cmd/cellgate/internal/gate"
	"github.com/cellserver/cellserver/cmd/cellgate/internal/rules"
)

// dynamicMetadata describes the request, and has the metadata of the rules that it passes.
func dynamicMetadata(req *gate.Request, result *gate.Result) *structpb.Struct {
	descriptors := make([]any, len(req.Descriptors))
	var passed map[string]any
	for i := range req.Descriptors {
		d, s := &req.Descriptors[i], &result.Statuses[i]
		descriptors[i] = describe(d, s.Entries)
		if (len(s.Uses) > 0 || s.Call != nil) && d.Override == nil && s.Verdict() == gate.Allowed {
			passed = merged(passed, s.Rule.Metadata)
		}
	}
	fields := map[string]any{"domain": validText(req.Domain), "descriptors": descriptors}
	if req.Hits != 0 {
		fields["hitsAddend"] = req.Hits
	}
	if len(passed) > 0 {
		fields["metadata"] = passed
	}
	metadata, _ := structpb.NewStruct(fields) // it fails only for other types, and for text that is not UTF-8
	return metadata
}

// describe takes the stored entries, since Envoy may write the metadata to its access log.
func describe(d *gate.Descriptor, stored []rules.Entry) map[string]any {
	entries := make([]any, len(stored))
	for i, e := range stored {
		entries[i] = validText(e.Key + "=" + e.Value)
	}
	fields := map[string]any{"entries": entries}
	if o := d.Override; o != nil {
		limit := "unit:" + o.Unit
		if o.Count > 0 {
			limit = fmt.Sprintf("requests_per_unit:%d %s", o.Count, limit)
		}
		if o.Multiplier > 0 {
			limit += fmt.Sprintf(" unit_multiplier:{value:%d}", o.Multiplier)
		}
		fields["limit"] = limit
	}
	if d.OwnHits {
		fields["hitsAddend"] = d.Hits
	}
	return fields
}

func validText(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

// merged returns the fields of both, changing neither. Maps are merged too; of other values the
// first counts.
func merged(first, second map[string]any) map[string]any {
	all := map[string]any{}
	maps.Copy(all, second)
	for key, value := range first {
		a, firstIsMap := value.(map[string]any)
		b, secondIsMap := second[key].(map[string]any)
		if all[key] = value; firstIsMap && secondIsMap {
			all[key] = merged(a, b)
		}
	}
	return all
}
