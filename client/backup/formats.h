/* Recognizes compressed files and archives by their first bytes. */
#ifndef CLIENT_BACKUP_FORMATS_H
#define CLIENT_BACKUP_FORMATS_H

#include "base/slice.h"

enum { FORMATS_HEAD_BYTES = 512 }; /* enough for all of them */

bool formats_is_zstd(struct slice head);
bool formats_is_gzip(struct slice head);
/* What the file is and how to unpack it, as in "a zip archive; extract the
 * snapshot with unzip"; NULL: none of the formats that people pack backups in.
 */
const char *formats_describe(struct slice head);

#endif
