package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// A table's first row is its header.
type table [][]string

func (t table) String() string {
	var text strings.Builder
	for i, cells := range t {
		text.WriteString("| " + strings.Join(cells, " | ") + " |\n")
		if i == 0 {
			text.WriteString(strings.Repeat("|---", len(cells)) + "|\n")
		}
	}
	return text.String()
}

// publish prints the table, and writes it into the page if one was given. The marker differs
// from that of tests/bench/report.py, which fails on tables that it does not know.
func (t table) publish(name string) error {
	fmt.Printf("\nEach cell shows %s.\n\n%s\n", strings.Join(strings.Fields(*serversFlag), " / "), t)
	if *pageFlag == "" {
		return nil
	}
	page, err := os.ReadFile(*pageFlag)
	if err != nil {
		return err
	}
	begin, end := "<!-- parity: "+name+" -->", "<!-- end -->"
	before, rest, _ := strings.Cut(string(page), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return fmt.Errorf("%s has no section between %s and %s", *pageFlag, begin, end)
	}
	return os.WriteFile(*pageFlag, []byte(before+begin+"\n\n"+t.String()+"\n"+end+after), 0o644)
}

func withCommas(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

func milliseconds(duration time.Duration) string {
	ms := duration.Seconds() * 1000
	if ms < 1 {
		return fmt.Sprintf("%.2f", ms)
	}
	return fmt.Sprintf("%.1f", ms)
}

func memoryLabel(mib int) string {
	if mib%1024 == 0 {
		return fmt.Sprintf("%d GiB", mib/1024)
	}
	return fmt.Sprintf("%d MiB", mib)
}
