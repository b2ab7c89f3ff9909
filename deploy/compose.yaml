# Lightsout on one box, from the image that deploy/Dockerfile makes. Lies beside lightsout.yaml, as docs/container.md says.
services:
  lightsout:
    image: lightsout
    # An image with this name in a registry would be somebody else's.
    pull_policy: never
    # BMCs, the API at 127.0.0.1:7480 and the boot server are where they would be if it ran on the host itself.
    network_mode: host
    # Passwords for ${env:NAME} in lightsout.yaml, one NAME=value a line.
    env_file: secrets.env
    volumes:
      - ./:/etc/lightsout:ro
      - state:/var/lib/lightsout
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    restart: unless-stopped
    # Acts in progress end first. The longest waits ninety seconds for its effect.
    stop_grace_period: 3m

volumes:
  state:
