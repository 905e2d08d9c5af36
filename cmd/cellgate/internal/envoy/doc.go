// Package envoy serves Envoy's rate limit protocol: envoy.service.ratelimit.v3 over gRPC, and the
// same messages as JSON.
//
// Its answers are those of envoyproxy/ratelimit. Requests over gRPC are decoded here rather than by
// generated code, for two reasons. The bounds on descriptors and entries then apply before memory is
// spent. And a value may hold any bytes: Envoy passes on headers that are not UTF-8, and by default
// lets a request pass if the service rejects it, so a client could avoid its limits with one byte.
//
// A request can contain up to 1,000 descriptors, each with up to 64 entries. Over gRPC, the message can
// be up to 4 MiB, and the headers up to 128 KiB. Over HTTP, the JSON body and the headers can be up to
// 1 MiB each.
//
// A descriptor's own limit is a fixed window, and the matching rule's on_failure and overdraw still apply.
//
// In a status, current_limit is the limit with the longest wait if the request is refused, and otherwise
// the limit with the smallest share left. For a fixed window, duration_until_reset is the time until the
// window ends. For the other algorithms, it is the time until the limit has fully refilled or, if the
// request was refused, until the request would pass.
//
// # Small differences from envoyproxy/ratelimit
//
// docs/reference/cellgate-api.md has the main differences. In addition, cellgate:
//
//   - exits if the rules are invalid at startup, instead of reporting itself as healthy;
//   - stores and shows only a hash for a key that is named like a credential, such as api_key;
//   - switches to other counters when shadow mode is turned on or off;
//   - charges an exceeded rule in shadow or quota mode only if it is a fixed window in shadow mode and has
//     no lease;
//   - warns of a misplaced or repeated YAML key, and rejects a file with a second YAML document;
//   - does not match the entry user=id to a rule for the key user_id;
//   - applies is_negative_hits and unit_multiplier;
//   - refuses a descriptor with hits_addend: 0 if its limit is 0.
//
// envoyproxy/ratelimit f2fb157 answers Unknown, or 400 over HTTP, both to a faulty request and before any
// rules are loaded. cellgate answers InvalidArgument or 400 to the first, and Unavailable or 503 to
// the second.
//
// cellgate first charges the descriptors that have their own hits_addend, instead of keeping the
// request's order. If they overdraw a limit, the metrics count all their hits as over the limit.
//
// The dynamic metadata has a rule's metadata even if the rule puts values in its metric labels.
package envoy
