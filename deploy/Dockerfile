# One image with the server, the operator and the client. Build it in the project's root with docker,
# podman or buildah:
#
#   docker build -f deploy/Dockerfile -t atomicraft:0.9.0 .
#
# To use your npm settings, such as a mirror and its token, add --secret id=npmrc,src=$HOME/.npmrc.

# Any image with /bin/sh, npm, and Node 26.14 or newer.
ARG NODE_IMAGE=docker.io/library/node:26.15.1-bookworm-slim

FROM ${NODE_IMAGE} AS runtime
ARG VERSION=0.9.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="atomicraft" \
  org.opencontainers.image.description="Replicated atomic counters: server, operator and client" \
  org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.version="${VERSION}" \
  org.opencontainers.image.revision="${REVISION}"
ENV NODE_ENV=production
WORKDIR /app
USER 65532:65532
# The ports of `server --dev`: gRPC, HTTP and the Redis protocol.
EXPOSE 8300 8400 6379
ENTRYPOINT ["node", "/app/deploy/entrypoint.mjs"]

# `--target prebuilt` runs no command and only copies the output of `npm run build -- image-files`.
# `npm run deploy` and the release use it. It comes before the build stage, because some builders run
# every stage that precedes the target.
FROM runtime AS prebuilt
# If this fails without `--target prebuilt`, Docker is using its legacy builder: install buildx.
COPY dist/image/programs/ /
COPY --chown=65532:0 dist/image/writable/ /

# The bundles are the same on every platform, so this stage runs on the builder's own platform, and
# an image for another platform needs no emulator.
FROM --platform=$BUILDPLATFORM ${NODE_IMAGE} AS build
WORKDIR /src
COPY package.json package-lock.json ./
# Of the development dependencies, only esbuild and the licence of the Lua build are needed.
# The lock file gives their versions.
# npm's records of the download are removed, because the registry's URL may contain a credential.
RUN --mount=type=secret,id=npmrc \
  npm pkg delete devDependencies && \
  npm pkg set 'dependencies.esbuild=*' 'dependencies[wasmoon-lua5.1]=*' && \
  npm ci --userconfig=/run/secrets/npmrc --cache=/tmp/npm --ignore-scripts --no-audit --no-fund && \
  rm -rf /tmp/npm node_modules/.package-lock.json
COPY . .
RUN node scripts/build.ts image-files

# The default target.
FROM runtime AS from-source
COPY --from=build /src/dist/image/programs/ /
COPY --from=build --chown=65532:0 /src/dist/image/writable/ /
