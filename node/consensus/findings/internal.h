/* Private to findings/. */
#ifndef FINDINGS_INTERNAL_H
#define FINDINGS_INTERNAL_H

#include "findings.h"

enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S };

#define EACH_MEMBER(m, view)                              \
    for (const struct survey_member *m = (view)->members; \
         m < (view)->members + (view)->member_count; m++)

/* A computation under way. */
struct findings {
    const struct survey_view *view;
    uint64_t witness_wait_s;
    struct arena *arena;
    Pbf__ListResponse *result;
    size_t capacity; /* result->findings has room for this many elements */
};

/* table.c */
/* Inserts a finding at its place in the list. `about` NULL: it is about the
 * cluster. Details that the row does not use may be NULL. Returns the finding,
 * so that the caller can add the fields of its kind. */
Pbf__Finding *findings_add(struct findings *f, enum finding_kind kind,
                           const struct survey_member *about, const char *first,
                           const char *second);
/* A copy with '?' for each control character and each byte that is not UTF-8.
 */
char *findings_clean(struct findings *f, const char *text);
/* Such as "45 s", "3 min", "5 h" or "12 days". */
char *findings_span(struct findings *f, uint64_t seconds);

/* availability.c: members, links and the witness. Sets the summary. */
void findings_check_availability(struct findings *f);
/* resources.c: space, history, backups, certificates and settings. */
void findings_check_resources(struct findings *f);

#endif
