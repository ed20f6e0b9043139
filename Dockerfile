# To build the image from source, run `docker build .` (this pulls the base image from a registry).
# To build it from binaries compiled on the host, without a registry, run deploy/image.sh, which
# also uses the second stage of this file.
ARG BASE=debian:trixie-slim
FROM ${BASE} AS build
WORKDIR /src
COPY deploy/deps.sh deploy/deps.sh
COPY deploy/deps deploy/deps
RUN BUILD=/build deploy/deps.sh
COPY . .
# The commit that the binaries report (.git is not copied), and extra compiler flags.
ARG COMMIT
ARG CFLAGS
# The features to build in. If unset, all are included; if empty, the minimal node is built.
ARG FEATURES
RUN make -j"$(nproc)" BUILD=/build ${FEATURES+"FEATURES=$FEATURES"} && BUILD=/build deploy/release/rootfs.sh /out

FROM scratch
COPY --from=build /out/root/ /
COPY --from=build --chown=10001:10001 /out/data/lib/ /var/lib/
COPY --from=build --chown=10001:10001 /out/data/top/ /
ENV PATH=/usr/local/bin:/usr/bin:/bin
# Without --data-dir, a node stores its data under the working directory, so that directory must be
# on the volume.
WORKDIR /var/lib/cofre
VOLUME /var/lib/cofre
# Mounted directories usually belong to root, so a node that starts as root changes the owner of its
# directories to this user and then switches to this user. If empty, it keeps running as root.
ENV COFRE_USER=10001:10001
EXPOSE 2379 2380
# There is no entrypoint, so commands written for the etcd image, which begin with
# /usr/local/bin/etcd, work unchanged.
CMD ["/usr/local/bin/cofre-run"]
