# The coordinator, with every cloud SDK, git and ssh. See docs/guide/deploy.md.

# A Debian image with Node.js 24 and npm.
ARG BASE=node:24-bookworm-slim
# Optional: an image to copy the sops program from, for encrypted files in Swarm applications.
ARG SOPS_IMAGE=${BASE}
# Optional: an image to copy the helm program from, for charts in Swarm applications.
ARG HELM_IMAGE=${BASE}

FROM ${SOPS_IMAGE} AS sops
ARG BASE
ARG SOPS_IMAGE
RUN mkdir /tmp/out && if [ "$SOPS_IMAGE" != "$BASE" ]; then cp "$(command -v sops)" /tmp/out/; fi

FROM ${HELM_IMAGE} AS helm
ARG BASE
ARG HELM_IMAGE
RUN mkdir /tmp/out && if [ "$HELM_IMAGE" != "$BASE" ]; then cp "$(command -v helm)" /tmp/out/; fi

FROM ${BASE} AS build
# Optional: an npm mirror.
ARG NPM_CONFIG_REGISTRY
WORKDIR /src
COPY . .
# npm pack installs the lockfile's packages and builds. The SDKs then become dependencies, so that npm prune keeps them as locked.
RUN npm pack --pack-destination /tmp --loglevel=warn \
  && mkdir /opt/leasehold \
  && tar -xzf /tmp/leasehold-*.tgz -C /opt/leasehold --strip-components=1 --no-same-owner \
  && node -e " \
    const { dependencies, devDependencies, peerDependencies: { vitest, ...sdks } } = require('./package.json'); \
    for (const name in sdks) dependencies[name] = devDependencies[name]; \
    fs.writeFileSync('package.json', JSON.stringify({ dependencies }))" \
  && npm prune --ignore-scripts --no-audit --no-fund \
  && mv node_modules /opt/leasehold/ \
  && npm cache clean --force

FROM ${BASE}
# With a machine id, a new image would look like another machine to the SQLite database, which blocks removals.
# The link makes /etc/leasehold/leasehold.yml the default configuration file.
RUN apt-get update \
  && apt-get install --yes --no-install-recommends ca-certificates git openssh-client tini \
  && rm -rf /var/lib/apt/lists/* /etc/machine-id /var/lib/dbus/machine-id \
  && groupadd --gid 10001 leasehold \
  && useradd --uid 10001 --gid 10001 --no-log-init leasehold \
  && install -d -o leasehold -g leasehold -m 700 /var/lib/leasehold \
  && install -d -o leasehold -g leasehold /home/leasehold /home/leasehold/.config \
  && mkdir /etc/leasehold \
  && ln -s /etc/leasehold /home/leasehold/.config/leasehold \
  && ln -s /opt/leasehold/bin/leasehold /usr/local/bin/leasehold
COPY --from=sops /tmp/out/ /usr/local/bin/
COPY --from=helm /tmp/out/ /usr/local/bin/
COPY --from=build /opt/leasehold /opt/leasehold

ENV LEASEHOLD_DATA=/var/lib/leasehold \
  LEASEHOLD_HOST=0.0.0.0 \
  LEASEHOLD_PORT=7400 \
  LEASEHOLD_LOCAL_BACKEND=false
USER 10001:10001
VOLUME /var/lib/leasehold
EXPOSE 7400
# Liveness, not readiness: Swarm replaces an unhealthy container, which does not help while the database is down.
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m \
  CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.LEASEHOLD_PORT}/v1/health`).then(({ ok }) => process.exit(ok ? 0 : 1))"]
ENTRYPOINT ["tini", "--", "leasehold"]
CMD ["serve"]
