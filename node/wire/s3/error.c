#include "s3/error.h"

#include <stdio.h>

#include "s3/xml.h"

static const char remedy_region[] = "check AWS_REGION";
static const char remedy_style[] = "set COFRE_S3_STYLE=host";
static const char remedy_token[] = "get a new AWS_SESSION_TOKEN";
static const char remedy_account[] = "contact the storage provider";
static const char remedy_space[] =
    "the object store is full: raise its quota, or keep fewer backups";
static const char remedy_lock[] =
    "the bucket locks its objects: set --keep-for to longer than the retention "
    "period";
static const char remedy_part_size[] =
    "set COFRE_S3_PART_MIB to a different value";
static const char remedy_later[] = "try again later";
static const char remedy_identity[] =
    "put a valid token in AWS_WEB_IDENTITY_TOKEN_FILE";

/* The codes come from Amazon S3, Google Cloud Storage, Cloudflare R2, Backblaze
 * B2, MinIO, Ceph and Alibaba OSS. A code that ends with * is a prefix. The
 * first row that matches applies. */
static const struct s3_remedy {
    const char *code, *text;
    bool is_denial;
    const char *phrase; /* must be in the message; NULL: any message */
} remedies[] = {
    {"AccessDenied", "raise the account's cap", false, "cap exceeded"},
    {"AccessDenied",
     "the access key needs list, read, write and delete permissions for this "
     "location; if the bucket policy requires server-side encryption, set "
     "COFRE_S3_SSE",
     true},
    {"AccountProblem", remedy_account},
    {"AllAccessDisabled", remedy_account},
    {"AuthorizationHeaderMalformed", remedy_region},
    {"CloudKms*", "check the bucket's Cloud KMS key"},
    {"EntityTooLarge", remedy_part_size},
    {"EntityTooSmall", remedy_part_size},
    {"ExpiredToken", remedy_token},
    {"IllegalLocationConstraintException", remedy_region},
    {"InvalidAccessKeyId", "check AWS_ACCESS_KEY_ID"},
    {"InvalidBucketName", "check the bucket name and COFRE_S3_STYLE"},
    {"InvalidEncryptionAlgorithmError", "check COFRE_S3_SSE"},
    {"InvalidObjectState",
     "the object is archived: restore it with the provider's tools first"},
    {"InvalidPart",
     "the object store has lost a part of the upload: run the backup again"},
    {"InvalidPayer", remedy_account},
    {"InvalidRegion", remedy_region},
    {"InvalidRegionName",
     "check AWS_REGION, which must be auto for Cloudflare R2"},
    {"InvalidRequest", remedy_lock, true, "WORM protected"},
    {"InvalidSecurity", "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"},
    {"InvalidToken", remedy_token},
    {"InvalidTokenId", remedy_token},
    {"KMS.*", "check COFRE_S3_KMS_KEY and the permission to use that key"},
    {"NoSuchBucket", "create the bucket first, or check its name"},
    {"NoSuchUpload", "a lifecycle rule may be aborting uploads too early"},
    {"NotEntitled", remedy_account},
    {"NotSignedUp", remedy_account},
    {"ObjectLockedByBucketPolicy", remedy_lock, true},
    {"ObjectUnderActiveHold", "release the hold on the object", true},
    {"PathStyleDomainForbidden", remedy_style},
    {"PermanentRedirect", "the bucket is in another region: set AWS_REGION"},
    {"QuotaExceeded", remedy_space},
    {"RequestTimeTooSkewed", "correct this machine's clock"},
    {"RetentionPolicyNotMet", remedy_lock, true},
    {"SecondLevelDomainForbidden", remedy_style},
    {"SignatureDoesNotMatch", "check AWS_SECRET_ACCESS_KEY"},
    {"TemporaryRedirect", remedy_region},
    {"TokenRefreshRequired", remedy_token},
    {"Unauthorized", "check AWS_ACCESS_KEY_ID"},
    {"UserProjectMissing", "use a bucket without Requester Pays"},
    {"UserSuspended", remedy_account},
    {"VirtualHostDomainRequired", remedy_style},
    {"XMinioAdminBucketQuotaExceeded", remedy_space},
    {"XMinioStorageFull", remedy_space},
};

/* These are for AssumeRoleWithWebIdentity, where AccessDenied has another
 * cause. */
static const struct s3_remedy sts_remedies[] = {
    {"AccessDenied", "check AWS_ROLE_ARN and the role's trust policy"},
    {"ExpiredToken*", remedy_identity},
    {"IDPCommunicationError", "check that STS can reach the identity provider"},
    {"IDPRejectedClaim", remedy_identity},
    {"InvalidIdentityToken", "check that the token's issuer and audience match "
                             "an OIDC provider in IAM"},
    {"RegionDisabledException",
     "activate STS in this region, or set AWS_ENDPOINT_URL_STS"},
    {"Throttling", remedy_later},
    {"ValidationError", "check AWS_ROLE_ARN and AWS_ROLE_SESSION_NAME"},
};

static const struct s3_remedy *s3_error_find_row(const struct s3_remedy *rows,
                                                 size_t count,
                                                 const struct s3_error *e)
{
    for (const struct s3_remedy *r = rows; r < rows + count; r++) {
        size_t size = strcspn(r->code, "*");
        if (strncmp(e->code, r->code, size + !r->code[size]) == 0 &&
            (!r->phrase || strstr(e->message, r->phrase))) {
            return r;
        }
    }
    return NULL;
}

static const struct s3_remedy *s3_error_find_remedy(const struct s3_error *e)
{
    return s3_error_find_row(remedies, sizeof remedies / sizeof *remedies, e);
}

bool s3_error_is_missing(int status, const struct s3_error *e)
{
    /* The code for a missing object varies, so only other causes are named. */
    return status == 404 && strcmp(e->code, "NoSuchBucket") != 0 &&
           strstr(e->code, "User") == NULL;
}

/* Returns the remedy for an error that has no row. */
static const char *s3_error_default_remedy(int status, const struct s3_error *e)
{
    if (status == 413) {
        return "set a smaller COFRE_S3_PART_MIB, or raise the proxy's limit";
    } else if (status == 507) {
        return remedy_space;
    } else if (status / 100 == 2 || status == 408 || status == 429 ||
               (status >= 500 && status != 501)) {
        return remedy_later;
    } else if (!e->code[0]) {
        return "the response has no S3 error code: check AWS_ENDPOINT_URL and "
               "any proxy";
    } else if (status / 100 == 3) {
        return "check AWS_REGION and AWS_ENDPOINT_URL";
    } else if (status == 401 || status == 403) {
        return "check the access key and its permissions";
    }
    return "check the s3:// URL, AWS_ENDPOINT_URL, the access key and the "
           "COFRE_S3_* variables";
}

/* A server's text must stay one line of text in a terminal. */
static void s3_error_copy(char *to, size_t size, const char *from)
{
    snprintf(to, size, "%s", from);
    for (; *to; to++) {
        if ((unsigned char)*to < ' ' || *to == 0x7f) {
            *to = ' ';
        }
    }
}

struct s3_error s3_error_parse(struct slice body)
{
    struct s3_xml x;
    s3_xml_parse(body, &x);
    struct s3_error e = {.is_present =
                             s3_xml_next(x.document, NULL, "Error") != NULL};
    s3_error_copy(e.code, sizeof e.code, s3_xml_text(x.document, "Code"));
    s3_error_copy(e.message, sizeof e.message,
                  s3_xml_text(x.document, "Message"));
    /* Google Cloud Storage has a general message, and the cause in Details. */
    const char *details = s3_xml_text(x.document, "Details");
    size_t size = strlen(e.message);
    if (*details && size + 1 < sizeof e.message) {
        e.message[size++] = ' ';
        s3_error_copy(e.message + size, sizeof e.message - size, details);
    }
    s3_error_copy(e.region, sizeof e.region, s3_xml_text(x.document, "Region"));
    s3_xml_release(&x);
    return e;
}

bool s3_error_is(struct slice body, const char *code)
{
    const struct s3_error e = s3_error_parse(body);
    return strcmp(e.code, code) == 0;
}

bool s3_error_is_denial(int status, const struct s3_error *e)
{
    const struct s3_remedy *r = s3_error_find_remedy(e);
    return r ? r->is_denial : status == 403;
}

void s3_error_append(struct buf *out, int status, const struct s3_error *e)
{
    buf_printf(out, "the server returned %d %s%s%s", status, e->code,
               e->message[0] ? ": " : "", e->message);
}

void s3_error_append_remedy(struct buf *out, int status,
                            const struct s3_error *e)
{
    const struct s3_remedy *r = s3_error_find_remedy(e);
    buf_printf(out, " (%s)", r ? r->text : s3_error_default_remedy(status, e));
}

void s3_error_append_sts_remedy(struct buf *out, const struct s3_error *e)
{
    const struct s3_remedy *r = s3_error_find_row(
        sts_remedies, sizeof sts_remedies / sizeof *sts_remedies, e);
    if (r) {
        buf_printf(out, " (%s)", r->text);
    }
}
