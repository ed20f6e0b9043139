#include "config/config.h"

const struct flag audit_flags[] = {
    {"audit-log", "",
     "where to log each change and each rejected request: a file, stdout or "
     "syslog",
     .type = FLAG_STRING, .group = FLAGS_LOG},
    {"audit-log-methods", "",
     "audit only these methods, such as KV/Put,Auth; if empty, audit all "
     "methods",
     .type = FLAG_STRING, .group = FLAGS_LOG, .is_list = true},
    {"audit-log-prefix", "",
     "audit only the key and lease requests that involve these prefixes "
     "(comma-separated)",
     .type = FLAG_STRING, .group = FLAGS_LOG, .is_list = true},
    {"audit-log-rotation-config-json", "{\"maxsize\": 100, \"maxbackups\": 10}",
     "audit log rotation settings, in the format of --log-rotation-config-json",
     .type = FLAG_STRING, .group = FLAGS_LOG},
    {0},
};
