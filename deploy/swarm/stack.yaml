# The GitOps controller, on the Swarm that it manages. Export the required variables; see docs/guide/deploy.md.
version: '3.8'

services:
  controller:
    image: ${IMAGE:?set IMAGE to the Leasehold image that you built}
    command: [swarm, controller]
    # The group gives access to the Docker socket, which amounts to root on every node.
    user: 10001:${DOCKER_GID:?set DOCKER_GID to the group id of /var/run/docker.sock on the node}
    # Do not set hostname: the controller uses the default one to recognize its own stack, which it never prunes.
    environment:
      LEASEHOLD_APPSET_REPO: ${APPSET_REPO:?set APPSET_REPO to the repository of the app set}
      LEASEHOLD_APPSET_REVISION: ${APPSET_REVISION:?set APPSET_REVISION to the branch of the app set, such as main}
      LEASEHOLD_CONTROLLER_ID: ${CONTROLLER_ID:?set CONTROLLER_ID, and keep it the same when you redeploy}
    volumes:
      - data:/var/lib/leasehold
      - /var/run/docker.sock:/var/run/docker.sock
    stop_grace_period: 30s
    deploy:
      # The SQLite database is in a volume of one node, and allows one process.
      replicas: 1
      update_config: { order: stop-first }
      placement:
        constraints:
          - node.role == manager
          - node.hostname == ${NODE:?set NODE to the host name of the manager that keeps the database}

volumes:
  data:
