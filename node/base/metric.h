/* Writes metrics in Prometheus' text format. */
#ifndef BASE_METRIC_H
#define BASE_METRIC_H

#include "buf.h"

/* The HELP and TYPE lines, after which the caller writes the series. */
void metric_head(struct buf *out, const char *kind, const char *name,
                 const char *help);
/* The value of a label. Control characters and invalid UTF-8 become \x1b. */
void metric_label(struct buf *out, struct slice value);
/* These write a whole metric with one series. */
void metric_gauge(struct buf *out, const char *name, const char *help,
                  double value);
void metric_counter(struct buf *out, const char *name, const char *help,
                    double value);

#endif
