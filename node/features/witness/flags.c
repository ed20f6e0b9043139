#include "config/config.h"

const struct flag witness_flags[] = {
    {"witness", "",
     "storage that replaces the third member of a pair: a shared folder, "
     "s3://BUCKET/NAME, or https://HOST:2379/KEY",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER},
    {0},
};
