/* What backups and the witness share for S3: settings, credentials, signatures
 * and responses. Each sends the requests with its own HTTP client. */
#ifndef S3_S3_H
#define S3_S3_H

#include "s3/place.h"
#include "s3/xml.h"

#endif
