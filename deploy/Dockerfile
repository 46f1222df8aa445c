# One image with the server, the operator and the client. `npm run deploy` builds it. To build it
# yourself with docker, podman or buildah, first bundle the programs:
#
#   npm run build -- image-files
#   docker build -f deploy/Dockerfile -t atomicraft:0.4.0 .
#
# The bundles are plain JavaScript and the build runs no command, so it needs no npm settings and
# no emulator for other platforms.

# Any image with /bin/sh and with Node 24 on its PATH. The digest is that of the multi-platform index.
ARG NODE_IMAGE=docker.io/library/node:24.21.0-bookworm-slim@sha256:d6aa754f16b3197301076f047b5def2f02ea1dbbc2ca920407d46d7ec7f87b20

FROM ${NODE_IMAGE}
ARG VERSION=0.4.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="atomicraft" \
  org.opencontainers.image.description="Replicated atomic counters: server, operator and client" \
  org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.version="${VERSION}" \
  org.opencontainers.image.revision="${REVISION}"
ENV NODE_ENV=production
# These reduce memory use; see scripts/server-environment.ts.
ENV MALLOC_ARENA_MAX=1 MALLOC_MMAP_THRESHOLD_=131072 MALLOC_TRIM_THRESHOLD_=1048576
# If dist/image is not found, run `npm run build -- image-files`.
COPY dist/image/ /
WORKDIR /app
USER 65532:65532
ENTRYPOINT ["node", "/app/deploy/entrypoint.mjs"]
