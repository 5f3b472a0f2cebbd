# Stand-ins for public images, on the root file systems that build.sh makes.

FROM rootfs-base AS node
COPY node /usr/local/bin/
COPY npm /usr/local/lib/node_modules/npm
# The real Dockerfile has to delete the machine id.
COPY ca.pem machine-id /etc/
RUN ln -s ../lib/node_modules/npm/bin/npm-cli.js /usr/local/bin/npm
ENV NODE_EXTRA_CA_CERTS=/etc/ca.pem

FROM rootfs-base AS sops
COPY sops /usr/local/bin/

FROM rootfs-services AS postgres
COPY postgres.sh /
RUN install -d -o postgres -g postgres /var/lib/postgresql/data
USER postgres
CMD ["/postgres.sh"]

FROM rootfs-services AS caddy
ENV XDG_DATA_HOME=/data
CMD ["caddy", "run", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"]
