/*
 * The thresholds of overload control, in the order in which README.md explains
 * the mechanisms. Each rule has its own constant, so that it can be tuned
 * alone. A constant is defined by another only if it has to follow that one.
 *
 * The end of a name gives the unit. _WORK is bytes that are read or written, as
 * mvcc_work() counts them. _UNITS is a multiple of the memory unit. The comment
 * of a _DIVISOR says what it divides.
 */
#ifndef BASE_ADMISSION_THRESHOLDS_H
#define BASE_ADMISSION_THRESHOLDS_H

/* ---- fair queues ---- */

enum {
    /* Keeps a turn at about a millisecond, with room for 170 small calls. */
    ADMIT_TURN_WORK = 1 << 20,
    /* Running a queued call costs this much even if it reads nothing. */
    ADMIT_QUEUED_CALL_WORK = 6 << 10,
    /* A long read runs this many slices in a row. Finer turns would finish all
       reads later. */
    ADMIT_TURN_SLICES = 8,
    /* A tenant alternates between this many long reads. With more, all their
       responses would be in memory at once. */
    ADMIT_ALTERNATING_READS = 8,
};

/* ---- the time of one pass of the loop ---- */

enum {
    /* Reading sockets stops after the default heartbeat interval, because bytes
       do not always show the cost of the input. */
    ADMIT_INPUT_PASS_MS = 100,
    /* Reading sockets also stops after this much, because thousands of full
       sockets would make a pass take seconds. */
    ADMIT_INPUT_PASS_BYTES = 32 << 20,
    /* A new call counts as this much input, for the structs that it sets up. */
    ADMIT_INPUT_CALL_BYTES = 6 << 10,
    /* Input that takes this long ends its turn, however few its bytes. */
    ADMIT_INPUT_TURN_MS = 20,
    /* A connection whose last input took longer has separate turns, so that it
       does not delay its tenant's other connections. */
    ADMIT_INPUT_COSTLY_MS = 20,
    /* Input up to this size has separate turns, so that an ordinary request
       does not wait behind its tenant's bursts. */
    ADMIT_INPUT_SHORT_BYTES = 16 << 10,

    /* Keeps the new reads of a pass well below the heartbeat interval. */
    ADMIT_PASS_READ_WORK = 16 << 20,
    /* Keeps the delivery of events in a pass well below that interval too. */
    ADMIT_PASS_WATCH_WORK = 16 << 20,
    /* Only this many reads that have waited for memory begin in a pass, because
       their first slices do not show their size. */
    ADMIT_PASS_RESUMED_READS = 16,
    /* The same limit for reads that have waited for an allowance. */
    ADMIT_PASS_ALLOWANCE_READS = 16,
    /* An I/O thread begins new reads for this long, and then returns to its
       sockets. */
    ADMIT_IO_THREAD_BURST_MS = 20,
    /* A step of this size delays renewals noticeably, so its duration is added
       to the grace period of the leases. */
    ADMIT_LONG_STEP_WORK = 64 << 20,

    /* JSON requests per pass. Parsing them can take as long as the reads. */
    ADMIT_JSON_PASS_REQUEST_BYTES = 256 << 10,
    /* A new call with a body up to this size is parsed without a turn, because
       that costs little more than the call itself. */
    ADMIT_JSON_FREE_BODY_BYTES = 2 << 10,
    /* A stream's first message in a pass needs no turn up to this size, which
       covers a lease renewal. */
    ADMIT_JSON_FREE_MESSAGE_BYTES = 1 << 10,
    /* A message counts as at least this much, for its fixed cost. */
    ADMIT_JSON_MESSAGE_MIN_BYTES = 1 << 10,
    /* Streamed responses that are converted per pass. One event can go to
       thousands of clients, and each gets its own copy. */
    ADMIT_JSON_PASS_RESPONSE_BYTES = 4 << 20,
    /* That conversion also stops after the default heartbeat interval, because
       some bytes are much slower to convert than others. */
    ADMIT_JSON_PASS_RESPONSE_MS = 100,
    /* A stream's first response in a pass needs no turn up to this size, which
       covers a typical event. */
    ADMIT_JSON_FREE_RESPONSE_BYTES = 1 << 10,
    /* This is added to the size of each response, for its fixed cost. */
    ADMIT_JSON_RESPONSE_EXTRA_BYTES = 1 << 10,
};

/* ---- slots ---- */

enum {
    /* Keeps the hashing threads busy. A started hash cannot be canceled. */
    ADMIT_HASHER_SLOTS = 4,
    /* Each forwarded lease request takes a connection to the leader. */
    ADMIT_FORWARD_SLOTS = 256,
    /* Each query takes a connection to every other member. */
    ADMIT_QUERY_SLOTS = 8,
    /* Divides the slots of a kind. A tenant that holds fewer cannot be the
       cause of a shortage, so it may use the reserve. */
    ADMIT_SLOT_LIGHT_DIVISOR = 64,
    /* Divides the slots of a kind, to give the size of that reserve. Slots may
       be held for seconds, which is too long for a renewal to wait. */
    ADMIT_SLOT_RESERVE_DIVISOR = 4,
    /* A follower looks up a key's lease itself for this long before it also
       asks the leader. Its own read is usually done by then. */
    ADMIT_LEASE_LOOKUP_MS = 100,
    /* Such lookups at a frozen leader must leave slots for the renewals. */
    ADMIT_LEASE_LOOKUP_SLOTS = ADMIT_FORWARD_SLOTS / 4,
    /* The waiting logins of one user, once a limit is set. They are charged to
       their address, so a retry loop would lock out the other users there. */
    ADMIT_WAITING_LOGINS = 1000,
};

/* ---- the window of proposals on their way into the log ---- */

enum {
    /* An etcd leader drops proposals beyond its queue of 4,096. */
    ADMIT_WINDOW_ENTRIES = 3072,
    /* Half of what the stream to the leader buffers. */
    ADMIT_WINDOW_BYTES = 32 << 20,
    /* The window of an idle member, which even a narrow link can carry. */
    ADMIT_WINDOW_MIN_BYTES = 512 << 10,
    /* Divides the request timeout. The window holds what was applied in that
       period, so that a proposal at its end still commits in time. */
    ADMIT_WINDOW_PERIOD_DIVISOR = 4,
    /* The smallest window grows with the delay of a commit, and is the full
       window at this delay. Growing round by round would take too long. */
    ADMIT_WINDOW_FULL_DELAY_MS = 1000,
    /* Divides the round trip in that delay, because the queue of a narrow link
       lengthens the round trip too. */
    ADMIT_WINDOW_RTT_DIVISOR = 4,
    /* A closed window still admits a proposal this often, because nothing
       reports that the earlier ones were lost. More frequent probes of the
       largest size would fill a narrow link. */
    ADMIT_WINDOW_PROBE_MS = 1000,
    /* A leader's uncommitted entries while commits time out. The clients'
       retries would otherwise fill its memory. */
    ADMIT_LATE_UNCOMMITTED_BYTES = 4 << 20,
};

/* ---- memory ---- */

enum {
    /* The memory has this many units. Most budgets are one unit, so several
       tenants or kinds of use can be greedy at once. */
    ADMIT_MEMORY_UNITS = 8,
    /* Where the free memory cannot be measured, clients are assumed to have
       this much. The rest is for the log, leases and the allocator. */
    ADMIT_ESTIMATED_UNITS = 5,
    /* When this much is counted, incomplete requests have to give memory back,
       because clients have all that is meant for them. */
    ADMIT_FULL_UNITS = 5,
    /* An allocation up to this size needs no check, because it fits into the
       reserve of base/heap.h. */
    ADMIT_UNCHECKED_BYTES = 4 << 20,
    /* Any thread can free memory, so waiters poll for it at this interval. */
    ADMIT_MEMORY_RETRY_MS = 5,
    /* A waiting allocation keeps new reads from taking its memory for this
       long. The claim expires, because nothing reports that the waiter left. */
    ADMIT_MEMORY_CLAIM_MS = 500,
    /* Idle tenants are freed at this interval, not after each call. */
    ADMIT_TENANT_SWEEP_MS = 10000,
};

/* ---- memory for requests ---- */

enum {
    /* The measured size of the structs of an idle stream. */
    ADMIT_STREAM_BYTES = 2 << 10,
    /* A unary call also takes a whole arena block. */
    ADMIT_CALL_BYTES = 6 << 10,
    /* A tenant's calls are counted in such steps, because other threads share
       its account, and a few small calls are not worth an update. */
    ADMIT_ACCOUNT_STEP_BYTES = 64 << 10,
    /* An ordinary request has at most this size, and is the last to fail. */
    ADMIT_SMALL_REQUEST_BYTES = 16 << 10,
    /* Divides a tenant's budget. Small requests get that much more, so that the
       tenant's large requests cannot stop them. */
    ADMIT_SMALL_EXTRA_DIVISOR = 2,
    /* Above this total, several tenants are using up their budgets. */
    ADMIT_CROWDED_UNITS = 2,
    /* Divides each tenant's budget then, so that only light tenants grow. */
    ADMIT_CROWDED_DIVISOR = 16,
    /* Divides the unit. A use below that cannot be the cause of a shortage, so
       it needs no margin. */
    ADMIT_LIGHT_USE_DIVISOR = 8,

    /* Divides the unit, to give the basic margin. Large requests leave that
       much free for small ones, as do small requests over budget. */
    ADMIT_MARGIN_DIVISOR = 4,
    /* Watches, streams and HTTP connections leave this many basic margins,
       because the node cannot take their memory back. */
    ADMIT_LASTING_MARGINS = 2,
    /* Large requests over budget leave a unit each for their copies in the log
       and the store, and for the entries of other members. */
    ADMIT_OVER_BUDGET_MARGIN_UNITS = 3,
    /* The log and a flush need this much, however small the node is. */
    ADMIT_OVER_BUDGET_MARGIN_BYTES = 64 << 20,
    /* No margin is larger, so that a tiny node can still exceed a budget. */
    ADMIT_MARGIN_MAX_UNITS = 4,

    /* The budget for incomplete requests is a unit, but at least this much, so
       that a burst fits. It includes long headers, because HPACK lets a client
       repeat a header of 4 KiB with one byte. */
    ADMIT_PARTIAL_MIN_BYTES = 128 << 20,
    /* Divides that budget at ADMIT_FULL_UNITS, to leave memory for the rest. */
    ADMIT_PARTIAL_FULL_DIVISOR = 2,
    /* On a small node that budget is most of the memory, so large requests
       count as over budget beyond this, unless the member is strict. */
    ADMIT_PARTIAL_LARGE_UNITS = 2,
    /* Divides that budget, to give a reserve that a flood of large requests
       cannot take. */
    ADMIT_PARTIAL_RESERVE_DIVISOR = 4,
    /* Requests up to this size may use the reserve. HTTP/2's default window
       lets a client send that much unasked. */
    ADMIT_PARTIAL_SMALL_BYTES = 64 << 10,
    /* The oldest requests are evicted once this much of the reserve is used,
       which is before new ones have to be rejected. */
    ADMIT_PARTIAL_EVICT_QUARTERS = 2,
    /* Only ordinary requests may use more of the reserve than this, so that
       they pass until an eviction has run. */
    ADMIT_PARTIAL_OPEN_QUARTERS = 3,
    /* The size of such an ordinary request. */
    ADMIT_PARTIAL_ORDINARY_BYTES = 16 << 10,
    /* Multiplies the size of a call's metadata, so that it counts about twice
       its memory. */
    ADMIT_PARTIAL_METADATA_FACTOR = 6,
    /* Multiplies the cost of the call itself in the same way, on a node whose
       budget for incomplete requests is more than a unit. */
    ADMIT_PARTIAL_TIGHT_FACTOR = 4,

    /* This many initial HTTP/2 windows fit into a unit. Clients can fill them
       without permission. */
    ADMIT_UPLOAD_WINDOWS = 256,
    /* The smallest initial window is about HTTP/2's default. */
    ADMIT_UPLOAD_WINDOW_MIN_BYTES = 64 << 10,
    /* An upload takes this many times its size, because it is copied twice. */
    ADMIT_UPLOAD_COPIES = 3,
    /* Divides the unit. That much may always be uploaded, so that uploads make
       progress while little is free. */
    ADMIT_UPLOAD_MIN_DIVISOR = 2,
    /* Divides the unit. A connection's first upload may exceed the limit by
       that much, so that one client's burst does not delay the others. */
    ADMIT_UPLOAD_RESERVE_DIVISOR = 4,
    /* A slow sender keeps others waiting for no longer than this. What it has
       sent still lowers the free memory. */
    ADMIT_UPLOAD_ARRIVAL_MS = 2000,
    /* The same for a complete request, which may be waiting for a lock. */
    ADMIT_UPLOAD_RESERVATION_MS = 10000,
    /* While no upload waits, those two times need only a rough check. */
    ADMIT_UPLOAD_CHECK_MS = 250,

    /* An HTTP request that has no call yet counts as this much, for its
       connection. */
    ADMIT_HTTP_QUEUED_BYTES = 16 << 10,
    /* Divides the unit, to limit a tenant's requests of that kind once a limit
       is set. They would otherwise take all connections of the port. */
    ADMIT_HTTP_QUEUED_DIVISOR = 8,
    /* A waiting body up to this size needs no account, because the limit on
       connections bounds such bodies. */
    ADMIT_HTTP_TINY_BODY_BYTES = 1 << 10,
    /* Divides the memory, to give the budget for long URLs and headers, of
       which the API keeps several copies. */
    ADMIT_HTTP_LONG_HEADS_DIVISOR = 16,
    /* Divides the unit, to give a strict member's budget for long watched keys,
       which the number of watches does not bound. */
    ADMIT_WATCH_KEYS_DIVISOR = 2,

    /* By default, a user may have one watch, lease or connection for so many
       bytes of memory. Each kind then takes at most a unit. */
    ADMIT_PER_WATCH_BYTES = 16 << 10,
    ADMIT_PER_LEASE_BYTES = 2 << 10,
    ADMIT_PER_CONNECTION_BYTES = 256 << 10,

    /* Divides the memory. Leases leave that much for requests. */
    ADMIT_LEASE_REQUESTS_DIVISOR = 8,
    /* Divides the memory. Leases also leave that much for the log and for
       unflushed writes. */
    ADMIT_LEASE_WRITE_PATH_DIVISOR = 3,
    /* The log and unflushed writes need no more than this on a large node. */
    ADMIT_LEASE_WRITE_PATH_BYTES = 80 << 20,
};

/* ---- memory for responses ---- */

enum {
    /* An ordinary response has at most this size, and needs no allowance. */
    ADMIT_SMALL_RESPONSE_BYTES = 16 << 10,
    /* A response up to this size never fails for lack of memory. It is the
       default limit of a gRPC client, so applications rely on it. */
    ADMIT_SAFE_RESPONSE_BYTES = 4 << 20,
    /* A response that is made in one buffer is then copied, so it takes this
       many times its size. */
    ADMIT_RESPONSE_COPIES = 2,
    /* Divides the unit. Responses may always use that much, so that clients are
       served even when other uses have taken the memory. */
    ADMIT_RESPONSE_RESERVE_DIVISOR = 4,
    /* A strict member's responses stop here, to leave the rest to requests and
       to the write path. */
    ADMIT_STRICT_RESPONSE_UNITS = 4,
    /* When over a unit is unread, soft pressure begins with this much free. It
       has to last until slow readers are disconnected. */
    ADMIT_PRESSURE_MARGIN_UNITS = 2,
    /* A proxy with over a unit of unread responses waits for this much free
       memory, because the next response may be large, and is copied. */
    ADMIT_PROXY_FREE_UNITS = 3,
    /* While the store needs its freed pages, a read may keep its view for this
       long, which is etcdctl's deadline. */
    ADMIT_VIEW_MS = 5000,

    /* A few tenants have this much headroom even if nothing is free, because
       they can share the reserve of base/heap.h. */
    ADMIT_HEADROOM_MIN_BYTES = 4 << 20,
    /* Divides the unit. A crowd of tenants leaves that much of the headroom, so
       that it stops before the pressure gets hard. */
    ADMIT_HEADROOM_KEPT_DIVISOR = 2,
    /* This many tenants are never a crowd, so that a heavy and a light one are
       both served on a tiny node. */
    ADMIT_HEADROOM_FEW_TENANTS = 2,
    /* Divides the headroom, so that several tenants can use an allowance. */
    ADMIT_ALLOWANCE_DIVISOR = 8,
    /* Headroom up to this size is not divided, so that a response of the size
       that applications rely on fits into an allowance. */
    ADMIT_ALLOWANCE_WHOLE_BYTES = ADMIT_SAFE_RESPONSE_BYTES,
    /* Half of the smallest allowance still holds a small response. */
    ADMIT_ALLOWANCE_MIN_BYTES = 2 * ADMIT_SMALL_RESPONSE_BYTES,

    /* Under pressure, a watch stream with more unread than this gets no events,
       and its requests are not read. It is about one typical event. */
    ADMIT_WATCH_UNREAD_BYTES = 1 << 10,
    /* The same for lease renewals, of which this holds a few responses. */
    ADMIT_KEEPALIVE_UNREAD_BYTES = 1 << 10,
    /* Divides the memory that is left for responses. Under pressure, this many
       watchers can each hold a batch of events. */
    ADMIT_WATCH_BATCH_DIVISOR = 1000,
    /* A large revision asks for this much beyond its next slice, because a
       smaller request would be granted without a check. */
    ADMIT_WATCH_LARGE_EXTRA_BYTES = ADMIT_UNCHECKED_BYTES,

    /* An HTTP response up to this size is converted without waiting for memory,
       so that ordinary requests are served under pressure. */
    ADMIT_HTTP_SMALL_RESPONSE_BYTES = 16 << 10,
    /* Unread HTTP output up to this size is not worth an account. */
    ADMIT_HTTP_TINY_OUTPUT_BYTES = 1 << 10,
    /* While less HTTP output is unread in total, waiting would free nothing. */
    ADMIT_HTTP_UNREAD_MIN_BYTES = 4 << 20,
    /* Divides the unit, to give a strict member's largest range over HTTP. It
       is converted in one step, which delays other tenants. */
    ADMIT_HTTP_RANGE_DIVISOR = 2,
    /* Pages up to this size, such as health checks, are always served. */
    ADMIT_HTTP_SMALL_PAGE_BYTES = 4 << 10,
    /* Without memory for responses, a larger page is still served this often,
       so that monitoring continues. */
    ADMIT_HTTP_PAGE_PAUSE_MS = 100,
};

/* ---- slow readers ---- */

enum {
    /* The unsent output that a socket keeps in the kernel. With more, the
       progress of a slow reader would not be visible. */
    ADMIT_UNSENT_MAX_BYTES = 256 << 10,
    /* Divides the unit. A new socket keeps that much, divided by the number of
       open files, so that all sockets above the minimum take about a unit. */
    ADMIT_UNSENT_DIVISOR = 4,
    /* Less would save nothing, because the kernel fills whole segments. */
    ADMIT_UNSENT_MIN_BYTES = 16 << 10,
    /* Smaller changes of a connection's unread output are not worth an update
       of the shared counters. */
    ADMIT_OUTPUT_REPORT_BYTES = 16 << 10,
    /* Smaller chunks are not counted on their way to an I/O thread, where they
       arrive within a pass. */
    ADMIT_RELAY_COUNTED_BYTES = 16 << 10,
    /* An unsent frame counts as this much, because it keeps its call alive. */
    ADMIT_UNSENT_FRAME_BYTES = ADMIT_CALL_BYTES,
    /* Readers are judged over this interval, which covers a slow round trip. */
    ADMIT_READER_CHECK_MS = 250,
    /* A client that reads nothing for this long has stopped. */
    ADMIT_READER_STALL_MS = 1000,
    /* A client is slow if reading its responses would take longer than the
       request timeout of Kubernetes. */
    ADMIT_READER_DRAIN_MS = 60000,
    /* How long a slow client may keep others waiting: etcdctl's deadline. */
    ADMIT_READER_SLOW_MS = 5000,
    /* Hard pressure stops all events, so after this long, it closes even
       connections that are being read. */
    ADMIT_READER_HARD_MS = 1000,
    /* Divides the average of unread output. Under hard pressure, a stalled
       client with that much is closed, so that it goes before those that read.
     */
    ADMIT_READER_HARD_DIVISOR = 2,
};

/* ---- the write gate ---- */

enum {
    /* Divides the memory, to give the default write limit. The changes of a
       write stay in memory until they are flushed. */
    ADMIT_WRITE_LIMIT_DIVISOR = 4,
    /* The default is at most this, because a write is applied in one step. */
    ADMIT_WRITE_LIMIT_MAX_WORK = 1 << 30,
    /* Multiplies --max-request-bytes, to give the lowest default. The largest
       request must fit, with all its copies. */
    ADMIT_WRITE_LIMIT_REQUEST_FACTOR = 16,
    /* Divides the write limit. Up to that much pending work, writes reserve
       their worst case, which saves the cost of weighing them. */
    ADMIT_WRITE_UNWEIGHED_DIVISOR = 4,
    /* Divides the write limit. Pending writes may exceed it by that much, so
       that one write of the largest size does not block all others. */
    ADMIT_WRITE_EXCESS_DIVISOR = 4,
    /* Divides the write limit. A tenant with less pending work cannot be the
       cause of a backlog, so it does not wait for others. */
    ADMIT_WRITE_LIGHT_DIVISOR = 64,
    /* A member asks for this much when it measures its room for an entry, which
       makes a large process return the memory that it has freed. */
    ADMIT_ENTRY_MEASURE_UNITS = 5,

    /* Divides the unit. The store also lags if that much is unflushed during a
       flush and less is free, because it would not reach a whole unit. */
    ADMIT_LAG_STORE_DIVISOR = 4,
    /* Divides the write limit, to give each tenant's work per lagging flush.
       Light writers continue, and add little to the backlog. */
    ADMIT_LAG_WORK_DIVISOR = 64,
    /* Divides the request timeout. A write with no more than that left is late,
       and still has time to commit if it is proposed now. */
    ADMIT_LAG_LATE_DIVISOR = 2,
    /* A late write passes this member's own lag if this much stays free, so
       that a slow disk alone does not fail it. */
    ADMIT_LAG_EXCUSE_UNITS = 2,
    /* Divides the write limit, to give the bytes of a tenant's entries per
       lagging flush of another member, which keeps them all in memory. */
    ADMIT_LAG_ENTRIES_DIVISOR = 4,
    /* The same on a strict member. It leaves twice the room that writes of keys
       can use, whose work is at least four times their size. */
    ADMIT_LAG_STRICT_ENTRIES_DIVISOR = 2 * ADMIT_LAG_WORK_DIVISOR,
};

/* ---- CPU shares; see features/sharing ---- */

enum {
    /* Queues form on a member that is this busy. */
    ADMIT_SHARE_SATURATED_PERCENT = 85,
    /* Shares aim at this load, which leaves time to work the queues off. */
    ADMIT_SHARE_TARGET_PERCENT = 95,
    /* Below this load, debts are dropped, or the member would stay idle. */
    ADMIT_SHARE_IDLE_PERCENT = 25,
    /* Load and usage are averaged over this time, to even out single passes. */
    ADMIT_SHARE_SMOOTHING_MS = 250,
    /* Sharing continues for this long after it was last needed, so that a pause
       between bursts does not end it. */
    ADMIT_SHARE_LINGER_MS = 1000,
    /* A tenant counts as active for this long after a request, which covers one
       that sends a request every second. */
    ADMIT_SHARE_ACTIVE_MS = 2000,
    /* A tenant can save up its share for this long, so short bursts pass. */
    ADMIT_SHARE_BURST_MS = 250,
    /* A debt is at most the share of this time, which is etcdctl's deadline. */
    ADMIT_SHARE_DEBT_MS = 5000,

    /* The unmeasured cost of a request, in HTTP/2 and TLS. */
    ADMIT_SHARE_REQUEST_NS = 3000,
    /* That of a received byte, in the log and the store. A sent byte takes
       about a nanosecond. */
    ADMIT_SHARE_BYTE_IN_NS = 4,
    /* A mean over this many requests is stable, and still follows changes. */
    ADMIT_SHARE_MEAN_REQUESTS = 256,
    /* The mean also covers at most this much cost, so that a few expensive
       requests are soon forgotten. */
    ADMIT_SHARE_MEAN_MS = 100,

    /* A tenant's open ranges may cost this much, because they are charged only
       when they complete. */
    ADMIT_SHARE_OPEN_RANGES_MS = 20,
    /* The assumed cost of a range until one has been measured. It lets a new
       tenant open a few. */
    ADMIT_SHARE_FIRST_RANGE_NS = 5000000,
    /* Ranges that have done no work for this long wait for memory or for their
       readers, so they no longer count as open. */
    ADMIT_SHARE_IDLE_RANGE_MS = 100,

    /* Divides a tenant's share. One that uses less is light: its latency
       matters more than its throughput. */
    ADMIT_SHARE_LIGHT_DIVISOR = 4,
    /* A busy thread delays everyone, so heavy tenants get half of their rate
       while light ones send this many requests per second. */
    ADMIT_SHARE_LIGHT_REQUESTS = 200,
    /* Divides the rate of heavy tenants at most, so that they still progress.
     */
    ADMIT_SHARE_YIELD_MAX_DIVISOR = 4,
    /* Once their rate is divided by this, light tenants are so many that long
       reads are paced too. */
    ADMIT_SHARE_PACING_DIVISOR = 2,

    /* A tenant counts as delayed for this long, so that a status query still
       sees it. */
    ADMIT_SHARE_DELAYED_MS = 10000,
    /* Idle tenants are freed at this interval, not after each call. */
    ADMIT_SHARE_SWEEP_MS = 10000,
    /* A request waits for at most this much of its deadline, so that the client
       receives the rejection instead of timing out. */
    ADMIT_SHARE_WAIT_QUARTERS = 3,
};

#endif
