/* Prints `cofre --version`. */
#include <commit.h>
#include <jansson.h>
#include <lmdb.h>
#include <microhttpd.h>
#include <nghttp2/nghttp2.h>
#include <openssl/crypto.h>
#include <protobuf-c/protobuf-c.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <uv.h>
#include <yaml.h>
#include <zlib.h>

#include "base/version.h"
#include "internal.h"

const char config_commit[] = COFRE_COMMIT;

void config_print_version(void)
{
    struct utsname host;
    uname(&host);
    printf("etcd Version: " ETCD_VERSION "\n"
           "Git SHA: cofre " COFRE_VERSION "\n"
           "Go Version: none, C11\n"
           "Go OS/Arch: linux/%s\n",
           strcmp(host.machine, "x86_64") == 0 ? "amd64" : host.machine);
    /* To compare with the advisories of these libraries. */
    printf("Linked: OpenSSL %s, LMDB %d.%d.%d, nghttp2 %s, libmicrohttpd %s, "
           "libuv %s, protobuf-c %s, jansson %s, libyaml %s, zlib %s\n",
           OpenSSL_version(OPENSSL_VERSION_STRING), MDB_VERSION_MAJOR,
           MDB_VERSION_MINOR, MDB_VERSION_PATCH,
           nghttp2_version(0)->version_str, MHD_get_version(),
           uv_version_string(), protobuf_c_version(), jansson_version_str(),
           yaml_get_version_string(), zlibVersion());
    printf("Features:");
    int count = 0;
    for (const struct config_feature *f = config_features; f->name; f++) {
        if (f->is_built) {
            printf("%s %s", count++ ? "," : "", f->name);
        }
    }
    printf(count ? "\n" : " none\n");
    printf("cofre Version: " COFRE_VERSION ", commit " COFRE_COMMIT "\n");
}
