# The image from sources: docker build . (needs a registry for the base)
# The image from binaries built on the host, no registry: deploy/image.sh,
# which uses the second stage of this file as well.
ARG BASE=debian:trixie-slim
FROM ${BASE} AS build
WORKDIR /src
COPY deploy/deps.sh deploy/deps.sh
COPY deploy/deps deploy/deps
RUN BUILD=/build deploy/deps.sh
COPY . .
# The commit that the programs report, because .git is not copied; further flags of the compiler.
ARG COMMIT
ARG CFLAGS
# The features of the node. Not set: all; empty: the minimal node.
ARG FEATURES
RUN make -j"$(nproc)" BUILD=/build ${FEATURES+"FEATURES=$FEATURES"} && BUILD=/build deploy/release/rootfs.sh /out

FROM scratch
COPY --from=build /out/root/ /
COPY --from=build --chown=10001:10001 /out/data/lib/ /var/lib/
COPY --from=build --chown=10001:10001 /out/data/top/ /
ENV PATH=/usr/local/bin:/usr/bin:/bin
# Without --data-dir a node keeps its data below the working directory, which is
# therefore on the volume.
WORKDIR /var/lib/cofre
VOLUME /var/lib/cofre
# A node that is started as root changes the owner of its folders to this user and
# continues as this user, because mounted folders usually belong to root. Empty: it
# continues as root.
ENV COFRE_USER=10001:10001
EXPOSE 2379 2380
# No entry point, so that commands written for etcd's image, which begin with
# /usr/local/bin/etcd, work without a change.
CMD ["/usr/local/bin/cofre-run"]
