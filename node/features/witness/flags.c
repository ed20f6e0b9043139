#include "config/config.h"

const struct flag witness_flags[] = {
    {"witness", "",
     "storage that stands in for a third member in a two-member cluster: a "
     "shared directory, s3://BUCKET/NAME, or https://HOST:2379/KEY",
     .type = FLAG_STRING, .group = FLAGS_CLUSTER},
    {0},
};
