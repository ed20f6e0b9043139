package main

import (
	"fmt"
	"path"
	"slices"
)

// baseMemory is the limit in MiB to which the sizes below apply.
const baseMemory = 128

// maxProxyMemory is the largest default limit in MiB for rows with a proxy, to shorten the run.
const maxProxyMemory = 512

// A row is a workload with one dimension that grows.
type row struct {
	name, title string
	workload    workload

	first, last int  // the first size and the cap, which grow in proportion to memory
	ceiling     int  // the cap with any memory; 0 if the sizes do not depend on memory
	fresh       bool // each step needs a new server, because the previous one would affect it

	// variants lists the routes, each with its size in the short run, or 0 if it is not part of it.
	variants sizes

	// allRows sets these from one of the variants.
	route route
	short int
}

type sizes map[route]int

var dimensions = []row{
	{name: "list", title: "list over gRPC, MB", workload: growingList((*target).listGRPC),
		first: 16, last: 128, ceiling: 1024,
		variants: sizes{direct: 16, secured: 16, proxied: 16}},
	{name: "json-list", title: "list over JSON, MB", workload: growingList((*target).listJSON),
		first: 9, last: 144, ceiling: 576,
		variants: sizes{direct: 8, secured: 0}},
	{name: "delete", title: "keys deleted by one request", workload: deletion,
		first: 62_500, last: 1_000_000, ceiling: 4_000_000, fresh: true,
		variants: sizes{direct: 62_500}},
	{name: "prev-kv", title: "keys deleted under a `prev_kv` watcher", workload: watchedDeletion(smallValue),
		first: 31_250, last: 1_000_000, ceiling: 2_000_000, fresh: true,
		variants: sizes{direct: 31_250}},
	{name: "prev-kv-large", title: "5 KB keys deleted under a `prev_kv` watcher", workload: watchedDeletion(objectValue),
		first: 4000, last: 32_000, ceiling: 128_000, fresh: true,
		variants: sizes{direct: 4000, secured: 4000, proxied: 4000}},
	{name: "history", title: "uses of a lock without compaction", workload: lockHistory,
		first: 62_500, last: 1_000_000, ceiling: 4_000_000,
		variants: sizes{direct: 125_000}},
	// With authentication, etcd times out at about 10,000 keys, and takes minutes to get there.
	{name: "lease", title: "keys of one revoked lease", workload: leasedKeys,
		first: 62_500, last: 1_000_000, ceiling: 4_000_000, fresh: true,
		variants: sizes{direct: 62_500}},
	{name: "watchers", title: "watchers", workload: watchers,
		first: 16_000, last: 512_000, ceiling: 512_000,
		variants: sizes{direct: 16_000, secured: 0, proxied: 0}},
	{name: "connections", title: "gRPC connections", workload: connections,
		first: 500, last: 16_000, ceiling: 16_000,
		variants: sizes{direct: 500, secured: 0, proxied: 0}},
	{name: "json-connections", title: "JSON watch connections", workload: jsonConnections,
		first: 250, last: 16_000, ceiling: 16_000,
		variants: sizes{direct: 500}},
	{name: "writers", title: "concurrent writers", workload: writers(smallValue),
		first: 1000, last: 64_000, ceiling: 64_000,
		variants: sizes{direct: 1000, secured: 0}},
	{name: "writers-large", title: "concurrent writers of 1 MB", workload: writers(megabyte),
		first: 8, last: 256, ceiling: 512,
		variants: sizes{direct: 64, proxied: 0}},
	{name: "pause", title: "pause while reading a list, s", workload: slowReader(withPause),
		first: 8, last: 8, fresh: true,
		variants: sizes{direct: 3, proxied: 3}},
	{name: "slow-link", title: "duration of a list over a slow link, s", workload: slowReader(steadily),
		first: 16, last: 16, fresh: true,
		variants: sizes{direct: 0}},
}

// bounds returns the first size and the cap.
func (r row) bounds(mib int) (first, last int) {
	if r.ceiling == 0 {
		return r.first, r.last
	}
	return min(r.first*mib/baseMemory, r.ceiling), min(r.last*mib/baseMemory, r.ceiling)
}

// allRows returns a row for each variant of each dimension.
func allRows() []row {
	suffixes := []struct{ name, title string }{
		direct:  {},
		secured: {"-tls", " (TLS, user)"},
		proxied: {"-proxy", " (proxy)"},
	}
	var rows []row
	for _, dimension := range dimensions {
		for via, suffix := range suffixes {
			if short, ok := dimension.variants[route(via)]; ok {
				r := dimension
				r.name, r.title = r.name+suffix.name, r.title+suffix.title
				r.route, r.short = route(via), short
				rows = append(rows, r)
			}
		}
	}
	return rows
}

func selectRows(patterns []string) ([]row, error) {
	var selected []row
	for _, pattern := range patterns {
		matching := slices.DeleteFunc(allRows(), func(r row) bool {
			matches, _ := path.Match(pattern, r.name)
			return !matches
		})
		if len(matching) == 0 {
			return nil, fmt.Errorf("no row matches %q; tests/parity/README.md lists them", pattern)
		}
		selected = append(selected, matching...)
	}
	return selected, nil
}
