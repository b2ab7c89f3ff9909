# Runs Lightsout on one host, using the image from deploy/Dockerfile. Put this file next to lightsout.yaml: see docs/getting-started/install.md.
services:
  lightsout:
    image: lightsout
    # Never pull: an image with this name in a public registry is not from this project.
    pull_policy: never
    # Lightsout reaches BMCs from the host's address, and its API and boot server listen on the host's ports.
    network_mode: host
    # Passwords for ${env:NAME} in lightsout.yaml, one NAME='value' per line. Without the quotes, Compose replaces a $ in the value.
    env_file: secrets.env
    volumes:
      - ./:/etc/lightsout:ro
      - state:/var/lib/lightsout
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    restart: unless-stopped
    # Lets actions in progress finish. The slowest waits up to 90 seconds to take effect.
    stop_grace_period: 3m

volumes:
  state:
