# A NoriKV node in a container. Build it in the root of a clone:
#
#   npm run pack
#   docker build --file deploy/Dockerfile --tag norikv .
FROM node:26-slim
LABEL org.opencontainers.image.title="NoriKV" \
  org.opencontainers.image.description="A sharded, Raft-replicated key-value store" \
  org.opencontainers.image.licenses="MIT"

# What npm installs. The default is the archive of the version in package.json, because older ones may lie beside it.
ARG PACKAGE
COPY package.json norikv-*.tgz /tmp/norikv/
RUN version=$(node --print "require('/tmp/norikv/package.json').version") \
  && npm install --global ${PACKAGE:-/tmp/norikv/norikv-$version.tgz} \
  && npm cache clean --force \
  && rm -r /tmp/norikv \
  && install --directory --owner=node --group=node --mode=700 /data

# On these addresses the node starts only with NORIKV_CERTS_DIR, a mounted certificate directory
# (docs/operations/security.md), or with NORIKV_INSECURE=true, which gives full access to anyone who can reach them.
ENV NORIKV_DATA_DIR=/data \
  NORIKV_RPC_ADDR=0.0.0.0:7447 \
  NORIKV_PEER_ADDR=0.0.0.0:7448 \
  NORIKV_GOSSIP_ADDR=0.0.0.0:7449 \
  NORIKV_HTTP_ADDR=0.0.0.0:8080 \
  GLIBC_TUNABLES=glibc.malloc.hugetlb=1
EXPOSE 7447 7448 7449 7449/udp 8080
VOLUME /data
USER node

# /readyz responds in plaintext and without a token, even on a secure node. A start may replay a long log or wait for
# other nodes, and an orchestrator would kill an unhealthy container. The start period ends with the first success.
# An agent of its own keeps the check away from an outbound proxy.
HEALTHCHECK --interval=10s --timeout=5s --start-period=168h \
  CMD ["node", "-e", "http.get(`http://127.0.0.1:${process.env.NORIKV_HTTP_ADDR.split(':').pop()}/readyz`, { agent: new http.Agent() }, ({ statusCode }) => process.exit(statusCode === 200 ? 0 : 1)).on('error', () => process.exit(1))"]
# A core dump would hold data and encryption keys, and Kubernetes cannot set that limit. The shell replaces itself, so
# that SIGTERM reaches the node.
ENTRYPOINT ["sh", "-c", "ulimit -c 0 && exec \"$@\"", "sh", \
  "node", "--min-semi-space-size=8", "--max-semi-space-size=32", "/usr/local/bin/norikv"]
CMD ["start"]
