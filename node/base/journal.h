/* An output of the log that sends each line to systemd's journal, by its native
 * protocol: https://systemd.io/JOURNAL_NATIVE_PROTOCOL/ */
#ifndef BASE_JOURNAL_H
#define BASE_JOURNAL_H

#include "log.h"

#define JOURNAL_SOCKET "/run/systemd/journal/socket"

/* Lines that the journal does not take go to standard error. Returns 0, or the
 * errno of a journal that does not run now; *ret is valid in both cases. */
int journal_open(struct log_output *ret);

#endif
