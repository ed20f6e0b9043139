/* All parts of the API, for the files that start and drive them. */
#ifndef API_INTERNAL_H
#define API_INTERNAL_H

#include "api/cluster/internal.h"
#include "api/concurrency/internal.h"
#include "api/maintenance/internal.h"

void api_run_scheduler(void *api);

#endif
