package atomicraft

import (
	"cmp"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
)

// history is the newest lineage and commit position that a client has seen. After a recovery, the old
// majority may still be running and responding. See client/routing/lineage-guard.ts.
type history struct {
	mutex sync.Mutex
	origin
	// epoch counts the changes of the lineage, which end the session and the writes in doubt.
	epoch     int
	positions map[string]position // By lineage.
	// attempts orders the attempts and the reports below.
	attempts uint64
	// The disks that have reported holding the lineage, or being superseded by it, and when.
	holders, superseded map[string]uint64
	rolledBack          string
}

type origin struct{ lineage, clusterID string }

type position struct {
	text  string
	index uint64
}

// A view is what the client knew when it began an attempt.
type view struct {
	origin
	position string
	epoch    int
	attempt  uint64
}

func newHistory() *history {
	return &history{positions: map[string]position{}, holders: map[string]uint64{}, superseded: map[string]uint64{}}
}

func (h *history) view() view {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.attempts++
	return view{h.origin, h.positions[h.lineage].text, h.epoch, h.attempts}
}

func (h *history) currentEpoch() int {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	return h.epoch
}

// observe records the metadata of a response, and returns the epoch. It returns a failure if the
// response comes from an older or unrelated lineage, and must not be used.
func (h *history) observe(address string, from view, md metadata.MD, succeeded bool) (int, *Error) {
	value := func(key string) string { return strings.Join(md[key], "") }
	reported := origin{value("atomic-lineage"), value("atomic-cluster-id")}
	holder, superseded := value("atomic-incarnation"), value("atomic-superseded")
	h.mutex.Lock()
	defer h.mutex.Unlock()
	// A server that cannot serve may be the last one of an earlier group on the same addresses.
	if reported.lineage == "" || h.lineage == "" && !succeeded {
		return h.epoch, nil
	}
	if superseded != "" && reported.lineage == h.rolledBack {
		return h.epoch, h.mismatch(address, reported)
	}
	if !reported.continues(h.origin) {
		if !h.isRolledBack(reported, holder, from) {
			return h.epoch, h.mismatch(address, reported)
		}
		h.rolledBack = h.lineage
	}
	if h.lineage != "" && h.lineage != reported.lineage {
		h.epoch++
		clear(h.holders)
		clear(h.superseded)
	}
	h.origin = origin{reported.lineage, cmp.Or(reported.clusterID, h.clusterID)}
	if holder != "" {
		h.holders[holder] = h.attempts
	} else if superseded != "" {
		h.superseded[superseded] = h.attempts
	}
	text := value("atomic-position")
	if parts := strings.Split(text, ":"); len(parts) >= 3 {
		if index, err := strconv.ParseUint(parts[2], 10, 64); err == nil && index > h.positions[parts[0]].index {
			h.positions[parts[0]] = position{text, index}
		}
	}
	return h.epoch, nil
}

// isRolledBack detects that a recovery was undone: a disk that held the new lineage reports another
// one of the same root, in an attempt that began after its earlier report.
func (h *history) isRolledBack(reported origin, disk string, from view) bool {
	reports := h.superseded
	if len(h.holders) > 0 {
		reports, reported = h.holders, reported.root()
	}
	reportedAt, ok := reports[disk]
	return ok && from.attempt > reportedAt && h.continues(reported)
}

func (h *history) mismatch(address string, reported origin) *Error {
	if h.continues(reported) || reported.lineage == h.rolledBack {
		failure := errorf(ErrTimeout, "%s has the superseded lineage %s; the group has continued as %s",
			address, reported.lineage, h.lineage)
		failure.status = codes.Unavailable
		return failure
	}
	return errorf(ErrLineageMismatch, "%s belongs to another lineage: expected %s of cluster %q, found %s of "+
		"cluster %q; check the address, or create a new client if the group was restored or recreated",
		address, h.lineage, h.clusterID, reported.lineage, reported.clusterID)
}

// continues reports whether o is the earlier lineage or descends from it. Each reset adds a segment.
func (o origin) continues(earlier origin) bool {
	if o.clusterID != "" && earlier.clusterID != "" && o.clusterID != earlier.clusterID {
		return false
	}
	rest, ok := strings.CutPrefix(o.lineage, earlier.lineage)
	return earlier.lineage == "" || ok && (rest == "" || rest[0] == '.' || rest[0] == '~')
}

func (o origin) root() origin {
	if end := strings.IndexAny(o.lineage, ".~"); end >= 0 {
		o.lineage = o.lineage[:end]
	}
	return o
}
