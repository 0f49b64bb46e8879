package service

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/sharding"
)

// Fields by which objects can be divided among shards.
const (
	shardUID       = "object.metadata.uid"
	shardNamespace = "object.metadata.namespace"
)

// inShardRanges reports whether an object is in one of the ranges, which share a field.
func inShardRanges(ranges []sharding.ShardRangeRequirement, r *Record) bool {
	value := string(r.Value.Meta().GetUID())
	if ranges[0].Key == shardNamespace {
		value = r.Key.Namespace
	}
	hash := "0x" + sharding.HashField(value)
	return slices.ContainsFunc(ranges, func(s sharding.ShardRangeRequirement) bool {
		return !sharding.HexLess(hash, s.Start) && sharding.HexLess(hash, s.End)
	})
}

var (
	shardCall  = regexp.MustCompile(`^\s*([A-Za-z_]\w*)\s*\((.*)\)\s*$`)
	fieldPath  = regexp.MustCompile(`^[A-Za-z_]\w*(\s*\.\s*[A-Za-z_]\w*)*$`)
	shardBound = regexp.MustCompile(`^('[^'\\]*'|"[^"\\]*")$`)
	integer    = regexp.MustCompile(`^(\d+|0x[0-9A-Fa-f]+)$`)
)

// parseShardSelector parses a shardSelector such as
//
//	shardRange(object.metadata.uid, '0x0000000000000000', '0x8000000000000000') || shardRange(…)
//
// The texts of its errors are those of a real server, except for the syntax.
func parseShardSelector(text string) ([]sharding.ShardRangeRequirement, error) {
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("empty shard selector is not allowed; omit the parameter for unfiltered lists")
	}
	var ranges []sharding.ShardRangeRequirement
	for term := range strings.SplitSeq(text, "||") {
		call := shardCall.FindStringSubmatch(term)
		switch {
		case call == nil:
			return nil, fmt.Errorf("CEL parse error: Syntax error in %q", strings.TrimSpace(term))
		case call[1] != "shardRange":
			return nil, fmt.Errorf("unsupported function %q; only shardRange() and || are allowed", call[1])
		}
		r, err := parseShardRange(strings.Split(call[2], ","))
		if err != nil {
			return nil, err
		}
		ranges = append(ranges, r)
		if r.Key != ranges[0].Key {
			return nil, fmt.Errorf("all shard ranges must use the same field, got %q and %q", ranges[0].Key, r.Key)
		}
	}
	return ranges, nil
}

func parseShardRange(args []string) (r sharding.ShardRangeRequirement, err error) {
	if len(args) != 3 {
		return r, fmt.Errorf("shardRange() requires exactly 3 arguments, got %d", len(args))
	}
	r.Key = strings.TrimSpace(args[0])
	if !fieldPath.MatchString(r.Key) {
		return r, fmt.Errorf("shardRange() first argument: expected field path (e.g. object.metadata.uid), got %s", r.Key)
	}
	if r.Key != shardUID && r.Key != shardNamespace {
		return r, fmt.Errorf("unsupported field path %q; supported: object.metadata.uid, object.metadata.namespace", r.Key)
	}
	r.Start, err = parseShardBound("hexStart", args[1])
	if err != nil {
		return r, err
	}
	r.End, err = parseShardBound("hexEnd", args[2])
	if err != nil {
		return r, err
	}
	if !sharding.HexLess(r.Start, r.End) {
		return r, fmt.Errorf("shard range start %s must be less than end %s", r.Start, r.End)
	}
	return r, nil
}

// maxShardBound is 2^64, the end of the last range. All other bounds have 16 digits.
const maxShardBound = "0x10000000000000000"

func parseShardBound(name, literal string) (string, error) {
	literal = strings.TrimSpace(literal)
	if integer.MatchString(literal) {
		return "", fmt.Errorf("%s must be a string literal, got int64", name)
	}
	if !shardBound.MatchString(literal) {
		return "", fmt.Errorf("%s must be a string literal (e.g. '0xff'), got %s", name, literal)
	}
	bound := literal[1 : len(literal)-1]
	digits, ok := strings.CutPrefix(bound, "0x")
	switch wrong := strings.Trim(digits, "0123456789abcdef"); {
	case !ok:
		return "", fmt.Errorf("%s must have '0x' prefix, got %q", name, bound)
	case digits == "":
		return "", fmt.Errorf("%s: hex value is required after '0x'", name)
	case len(digits) > 17:
		return "", fmt.Errorf("%s: hex value too long (%d chars, max 17): %q", name, len(digits), digits)
	case wrong != "":
		return "", fmt.Errorf("%s: invalid hex character %q in %q", name, wrong[:1], bound)
	case len(digits) == 17 && bound != maxShardBound:
		return "", fmt.Errorf("%s: 17-digit hex value must be '%s' (2^64), got %q", name, maxShardBound, bound)
	case len(digits) < 16:
		return "", fmt.Errorf("%s must be a 0x-prefixed 16-digit hex value, got %q (did you mean %q?)", name, bound, "0x"+strings.Repeat("0", 16-len(digits))+digits)
	}
	return bound, nil
}
