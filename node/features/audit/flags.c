#include "config/config.h"

const struct flag audit_flags[] = {
    {"audit-log", "",
     "a line for each change and each refusal: a file, stdout or syslog",
     .type = FLAG_STRING, .group = FLAGS_LOG},
    {"audit-log-methods", "",
     "audit only these methods, such as KV/Put,Auth; empty: all",
     .type = FLAG_STRING, .group = FLAGS_LOG, .is_list = true},
    {"audit-log-prefix", "",
     "audit only the requests about keys and leases that concern these "
     "prefixes; a list",
     .type = FLAG_STRING, .group = FLAGS_LOG, .is_list = true},
    {"audit-log-rotation-config-json", "{\"maxsize\": 100, \"maxbackups\": 10}",
     "rotation of the audit log, as for --log-rotation-config-json",
     .type = FLAG_STRING, .group = FLAGS_LOG},
    {0},
};
