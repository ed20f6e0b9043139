/* Converts host names and addresses to alternative names of certificates. */
#include <arpa/inet.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/mem.h"
#include "pki/internal.h"

enum { NAME_SIZE_MAX = 253, LABEL_SIZE_MAX = 63 }; /* RFC 1035, section 2.3.4 */

/* Parses an IP address to network order and returns its size; 0: a name.
 * Accepts [::1] and fe80::1%eth0, as in URLs and interface addresses. */
static int pki_names_read_address(const char *host, uint8_t ret[16])
{
    bool has_brackets = host[0] == '[';
    char text[INET6_ADDRSTRLEN + 1];
    size_t size = strcspn(host += has_brackets, has_brackets ? "%]" : "%");
    if (size >= sizeof text) {
        return 0;
    }
    memcpy(text, host, size);
    text[size] = '\0';
    return inet_pton(AF_INET, text, ret) == 1    ? 4
           : inet_pton(AF_INET6, text, ret) == 1 ? 16
                                                 : 0;
}

/* Checks a host name: letters, digits, '-' and '_' between dots; a `*` may be
 * the first label of a longer name. */
static bool pki_names_is_name(const char *host)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyz"
                                  "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    if (strlen(host) > NAME_SIZE_MAX) {
        return false;
    }
    if (host[0] == '*' && host[1] == '.') {
        host += 2;
    }
    for (;;) {
        size_t size = strspn(host, allowed);
        if (size == 0 || size > LABEL_SIZE_MAX) {
            return false;
        }
        host += size;
        if (host[0] == '\0') {
            return true;
        }
        if (*host++ != '.') {
            return false;
        }
    }
}

static GENERAL_NAME *pki_names_new_name(const char *host)
{
    uint8_t address[16];
    int size = pki_names_read_address(host, address);
    ASN1_STRING *text =
        ASN1_STRING_type_new(size ? V_ASN1_OCTET_STRING : V_ASN1_IA5STRING);
    GENERAL_NAME *name = GENERAL_NAME_new();
    if (size) {
        ASN1_STRING_set(text, address, size);
    } else {
        ASN1_STRING_set(text, host, -1);
    }
    GENERAL_NAME_set0_value(name, size ? GEN_IPADD : GEN_DNS, text);
    return name;
}

int pki_add_host(GENERAL_NAMES *names, const char *host, struct buf *why)
{
    uint8_t address[16];
    if (!pki_names_read_address(host, address) && !pki_names_is_name(host)) {
        buf_printf(why,
                   "\"%s\" is not a valid host name or IP address; do not "
                   "include a scheme or port",
                   host);
        return ERR_INVALID;
    }
    GENERAL_NAME *name = pki_names_new_name(host);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0) {
            GENERAL_NAME_free(name);
            return 0;
        }
    }
    sk_GENERAL_NAME_push(names, name);
    return 0;
}
