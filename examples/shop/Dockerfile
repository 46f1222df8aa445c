# The client is not on the npm registry yet, so first run this at the top of the clone:
#
#   npm pack ./client --pack-destination examples/shop
#
# To use your npm settings, such as a mirror, build with --secret id=npmrc,src=$HOME/.npmrc.
ARG NODE_IMAGE=docker.io/library/node:26.15.1-bookworm-slim
FROM ${NODE_IMAGE}
ENV NODE_ENV=production HOST=0.0.0.0
WORKDIR /shop
COPY package.json package-lock.json atomicraft-client-*.tgz ./
RUN --mount=type=secret,id=npmrc \
  npm install ./atomicraft-client-*.tgz --omit=dev --ignore-scripts --no-audit --no-save \
  --userconfig=/run/secrets/npmrc --cache=/tmp/npm && \
  rm -rf /tmp/npm node_modules/.package-lock.json
COPY *.ts schema.sql style.css ./
USER 1000:1000
ENTRYPOINT ["node", "main.ts"]
