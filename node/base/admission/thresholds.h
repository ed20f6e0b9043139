/* The thresholds of overload control. README.md describes the rules that use
 * them. Rules share these few scales instead of being tuned one by one. */
#ifndef BASE_ADMISSION_THRESHOLDS_H
#define BASE_ADMISSION_THRESHOLDS_H

enum {
    /* ---- sizes ---- */
    /* A lease renewal or a typical event. Less than its stream takes anyway. */
    ADMIT_TINY_BYTES = 1 << 10,
    /* An ordinary request or response, which never waits for memory. Smaller
       changes are not worth an update of a shared counter. */
    ADMIT_SMALL_BYTES = 16 << 10,
    /* Up to this size, an allocation fits into the reserve of base/heap.h. It
       is also the default limit of a gRPC client for one response. */
    ADMIT_LARGE_BYTES = 4 << 20,
    /* The measured size of the structs of an idle stream. */
    ADMIT_STREAM_BYTES = 2 << 10,
    /* A unary call also takes a whole arena block. */
    ADMIT_CALL_BYTES = 6 << 10,
    /* The log and a flush need this much, however small the node is. */
    ADMIT_WRITE_PATH_BYTES = 64 << 20,

    /* ---- work, in bytes that are read or written; see mvcc_work() ---- */
    /* Keeps a turn at about a millisecond, with room for 170 small calls. */
    ADMIT_TURN_WORK = 1 << 20,
    /* Keeps the reads of a pass well below the heartbeat interval. */
    ADMIT_PASS_WORK = 16 << 20,
    /* Converting this much JSON can take as long. */
    ADMIT_PASS_JSON_BYTES = 256 << 10,
    /* A long read runs this many slices in a row, and a tenant alternates
       between this many reads. Finer turns would keep all responses in memory
       at once, and finish them all later. */
    ADMIT_TURN_SLICES = 8,

    /* ---- times ---- */
    /* Any thread can free memory, so waiters poll for it at this interval. */
    ADMIT_RETRY_MS = 5,
    /* Limits a turn where bytes do not show the cost. */
    ADMIT_TURN_MS = 20,
    /* Limits a pass in the same way, to the default heartbeat interval. */
    ADMIT_PASS_MS = 100,
    /* Clients are judged over this interval, which covers a slow round trip. */
    ADMIT_CHECK_MS = 250,
    /* A client that does nothing for this long has stopped. */
    ADMIT_STALL_MS = 1000,
    /* How long a slow client may keep others waiting: etcdctl's deadline. */
    ADMIT_PATIENCE_MS = 5000,
    /* A client is slow if reading its responses would take longer than the
       request timeout of Kubernetes. */
    ADMIT_DRAIN_MS = 60000,

    /* ---- fractions ---- */
    /* One use or tenant gets an eighth, so several can be greedy at once. */
    ADMIT_SHARE_DIVISOR = 8,
    /* Light work may exceed a limit by a quarter, so heavy work cannot block
       it. */
    ADMIT_RESERVE_DIVISOR = 4,
    /* A tenant or use below this fraction of a limit is light: it cannot be the
       cause of a shortage. */
    ADMIT_LIGHT_DIVISOR = 64,
    /* Budgets shrink by this factor while several tenants use theirs up. */
    ADMIT_CROWDED_DIVISOR = 16,

    /* ---- slots ---- */
    /* Keeps the hashing threads busy. A started hash cannot be canceled. */
    ADMIT_HASHER_SLOTS = 4,
    /* The most clients of one kind that a short resource is divided among:
       watchers with a batch of events, or the logins of a user. */
    ADMIT_CROWD_SLOTS = 1000,
    /* Each forwarded lease request takes a connection to the leader. */
    ADMIT_FORWARD_SLOTS = 256,
    /* Each query takes a connection to every other member. */
    ADMIT_QUERY_SLOTS = 8,

    /* ---- proposals on their way into the log ---- */
    /* An etcd leader drops proposals beyond its queue of 4,096. */
    ADMIT_WINDOW_ENTRIES = 3072,
    /* Half of what the stream to the leader buffers. On a narrow link, the
       window shrinks to a light fraction of this. */
    ADMIT_WINDOW_BYTES = 32 << 20,
    /* A closed window still admits a proposal this often, because nothing
       reports that the earlier ones were lost. More frequent probes of the
       largest size would fill a narrow link. */
    ADMIT_WINDOW_PROBE_MS = 1000,

    /* ---- CPU shares; see features/sharing ---- */
    /* The unmeasured cost of a request, in HTTP/2 and TLS. */
    ADMIT_REQUEST_NS = 3000,
    /* That of a received byte, in the log and the store. A sent byte takes
       about a nanosecond. */
    ADMIT_BYTE_IN_NS = 4,
    /* A mean over this many requests is stable, and still follows changes. */
    ADMIT_MEAN_REQUESTS = 256,
    /* A busy thread delays everyone, so heavy tenants get half of their rate
       while light ones send this many requests per second. */
    ADMIT_LIGHT_REQUESTS = 200,
    /* Queues form on a member that is this busy. */
    ADMIT_SATURATED_PERCENT = 85,
    /* Shares aim at this load, which leaves time to work the queues off. */
    ADMIT_TARGET_PERCENT = 95,
    /* An idle tenant is kept this long, so that a status query still sees it.
     */
    ADMIT_IDLE_TENANT_MS = 10000,
};

#endif
