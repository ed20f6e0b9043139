package main

import (
	"encoding/json/v2"
	"math"
	"os"
	"sync"
	"time"
)

const (
	slotLength = 20 * time.Millisecond
	// A write that takes longer counts as stalled.
	stallLimit = 20 * time.Millisecond
	// A run is compared with itself in parts of this many seconds.
	partS = 600
	// Each bucket of a histogram is this much wider than the previous one.
	bucketRatio = 1.02
)

// A histogram counts durations from a microsecond to six minutes, in constant memory.
type histogram [1000]uint32

func (h *histogram) add(took time.Duration) {
	bucket := math.Log(max(1, float64(took)/float64(time.Microsecond))) / math.Log(bucketRatio)
	h[min(int(bucket), len(h)-1)]++
}

func (h *histogram) count() (total int) {
	for _, n := range h {
		total += int(n)
	}
	return total
}

// ms returns the upper bound of the bucket that holds the quantile, or 0 if there is none.
func (h *histogram) ms(quantile float64) float64 {
	rest := int(math.Ceil(quantile * float64(h.count())))
	for bucket, n := range h {
		if rest -= int(n); n > 0 && rest <= 0 {
			return math.Pow(bucketRatio, float64(bucket+1)) / 1e3
		}
	}
	return 0
}

// A slot describes the writes that were due in one slotLength, and the work done in that time.
type slot struct {
	Writes     int     `json:"writes"`
	Stalled    int     `json:"stalled"`
	LongestMs  float64 `json:"longest_ms"`
	LateMs     float64 `json:"late_ms"` // the generator's longest delay before a request
	OldestMs   float64 `json:"oldest_ms"`
	Lag        int64   `json:"lag"` // the most revisions by which a member was late in sending an event
	Compaction bool    `json:"compaction"`
	List       bool    `json:"list"`
	Stores     int     `json:"stores"` // a bit for each member whose store thread has flushed or compacted
	Faults     int     `json:"faults"` // page faults of the members that have read from the disk
}

type second struct {
	latencies histogram
	P50Ms     float64 `json:"p50_ms"`
	P99Ms     float64 `json:"p99_ms"`
	MemoryMiB float64 `json:"memory_mib"` // of all members
	StoreMiB  float64 `json:"store_mib"`  // of the first member
	// CPU time of all members, and of the generator. The generator's work is constant, so a change in
	// its time shows that the machine's speed has changed.
	ServersMs   float64 `json:"servers_ms"`
	GeneratorMs float64 `json:"generator_ms"`
}

type part struct {
	Minute int     `json:"minute"`
	P50Ms  float64 `json:"p50_ms"`
	P99Ms  float64 `json:"p99_ms"`
}

func newPart(firstSecond int, seconds []second) part {
	var all histogram
	for i := range seconds {
		for bucket, n := range &seconds[i].latencies {
			all[bucket] += n
		}
	}
	return part{Minute: firstSecond / 60, P50Ms: all.ms(0.5), P99Ms: all.ms(0.99)}
}

// A series holds the measurements of a run by their time, and ignores those outside the run.
type series struct {
	mutex     sync.Mutex
	began     time.Time
	latencies histogram
	delays    histogram
	SlotS     float64  `json:"slot_s"`
	Slots     []slot   `json:"slots"`
	Seconds   []second `json:"seconds"`
	Parts     []part   `json:"parts"`
}

func newSeries(began time.Time, seconds int) *series {
	return &series{began: began, SlotS: slotLength.Seconds(),
		Slots: make([]slot, seconds*int(time.Second/slotLength)), Seconds: make([]second, seconds)}
}

func (s *series) update(at time.Time, change func(*slot, *second)) {
	offset := at.Sub(s.began)
	if offset >= 0 && int(offset/time.Second) < len(s.Seconds) {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		change(&s.Slots[offset/slotLength], &s.Seconds[offset/time.Second])
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1e3 }

func (s *series) addWrite(due time.Time, late, took time.Duration) {
	s.update(due, func(sl *slot, sec *second) {
		s.delays.add(late)
		s.latencies.add(took)
		sec.latencies.add(took)
		sl.Writes++
		sl.LongestMs = max(sl.LongestMs, milliseconds(took))
		sl.LateMs = max(sl.LateMs, milliseconds(late))
		if took > stallLimit {
			sl.Stalled++
		}
	})
}

func (s *series) addEvent(age time.Duration, lag int64) {
	s.update(time.Now().Add(-age), func(sl *slot, _ *second) {
		sl.OldestMs, sl.Lag = max(sl.OldestMs, milliseconds(age)), max(sl.Lag, lag)
	})
}

// markSince changes each slot between from and now.
func (s *series) markSince(from time.Time, mark func(*slot)) {
	first := s.began.Add(from.Sub(s.began).Truncate(slotLength))
	for at, now := first, time.Now(); at.Before(now); at = at.Add(slotLength) {
		s.update(at, func(sl *slot, _ *second) { mark(sl) })
	}
}

// save writes the series as JSON, and returns its maxima.
func (s *series) save(path string) (oldestMs float64, lag int64, memoryMiB float64) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, sl := range s.Slots {
		oldestMs, lag = max(oldestMs, sl.OldestMs), max(lag, sl.Lag)
	}
	for i := range s.Seconds {
		sec := &s.Seconds[i]
		sec.P50Ms, sec.P99Ms = sec.latencies.ms(0.5), sec.latencies.ms(0.99)
		memoryMiB = max(memoryMiB, sec.MemoryMiB)
	}
	for first := 0; first < len(s.Seconds); first += partS {
		s.Parts = append(s.Parts, newPart(first, s.Seconds[first:min(first+partS, len(s.Seconds))]))
	}
	text, err := json.Marshal(s)
	must(err)
	must(os.WriteFile(path, text, 0o644))
	return oldestMs, lag, memoryMiB
}
