# yaml-language-server: $schema=./lightsout.schema.json
# (next to a copy of this file: lightsout config schema > lightsout.schema.json)
#
# lightsout.yaml: copy this file and remove what you do not need. Every key except `machines` is optional.
# With these settings Lightsout runs in observe mode: it only reports what it would do.
#
# Never write secrets into this file. Refer to them:  ${env:NAME}  or  ${file:path}
# Paths are relative to the folder of this file. Other users must not be able to write to it, or to the files that it names (docs/reference/files.md#loading).

site: home                       # part of every event subject and ID; do not change it later

store: { embedded: { path: ./lightsout.db } }     # a local file; or, for several Lightsout instances:
# store: nats://10.0.10.5:4222                      # docs/how-to/two-hosts.md#nats-store: use a dedicated NATS user
# keep: { audit: 365d, deadLetters: forever }       # default 30d and 90d

http:
  listen: 127.0.0.1:7480         # a non-loopback address requires tokens:
  # tokens:                      #   lightsout token
  #   - { name: me, role: admin, sha256: <the digest>, expires: 2027-06-30 }
  # tls: { cert: ./tls.pem, key: ./tls.key }      # by default Lightsout creates one, except on loopback
  # url: https://lightsout.home.example           # single sign-on needs it: docs/how-to/access.md#single-sign-on
  # signOn: { issuer: https://auth.home.example, clientId: lightsout, clientSecret: "${env:SIGN_ON_SECRET}", roles: { viewer: [staff] } }

# people:                        # who is notified, and who can approve: docs/how-to/notifications.md
#   sam: { role: admin, ntfy: "${env:SAM_NTFY}" }
# notify: { urgent: [sam], normal: [sam], news: [sam], heartbeat: "${env:HEARTBEAT_URL}" }

# approvals: { wipes: somebody-else, fleet: somebody-else }    # a second person must approve; default anybody

cluster:
  kubeconfig: ~/.kube/config
  # context: admin@home

# Without Talos, Lightsout queries etcd directly to check that a control plane can safely go down:
# etcd: { ca: ./etcd/ca.crt, cert: ./etcd/client.crt, key: ./etcd/client.key }

trust: observe                   # observe: only report; ask: require approval; auto: act automatically
evictAfter: 30s                  # at trust auto, evict the stateless pods of a machine that is silent for this long
# patience: 5m                   # grace period for an unresponsive machine to come back on its own; default: learned from its boots
# grace: 2m                      # startup delay: no Node is treated as unresponsive for this long after a start or a Kubernetes API outage
# secrets: { tickets: "${env:TICKETS_TOKEN}" }   # for your functions: ports.secrets.get("tickets")
# stopFile: ./STOP               # while this file exists, Lightsout does nothing:  touch STOP

guards:
  storm: { share: 20%, window: 10m, cooldown: 10m }        # if more machines fail at once, the network is the likely cause
  budget: { perMachine: ["2/6h", "3/24h", "5/7d"], fleet: "4/24h" }

# Talos settings. Each machine's configuration is built from a base, then patches, then the keys below.
talos:
  talosconfig: ./talos/talosconfig                # requires the os:admin role
  # context: home
  base:                          # from `talosctl gen config`. These files contain secrets (chmod 600):
    controlPlane: ./talos/controlplane.yaml       # references such as ${env:NAME} are not expanded inside them
    worker: ./talos/worker.yaml
  version: v1.13.9
  kubernetes: v1.36.3
  # registry: factory.talos.dev  # for installer images

netboot:                         # the boot server; by default it listens only on loopback
  listen: 10.0.20.2:7481         # machines reach it without a token; it serves no secrets
  url: http://10.0.20.2:7481     # the URL that machines use; plain HTTP, which every iPXE build supports
  assets: ./assets               # kernels and initramfs, with their checksums: a rebuild needs no internet
  source: https://factory.talos.dev/image         # where missing files are downloaded from
  # checksums: true              # the source has SHA256SUMS in every folder, as mirrors made by Lightsout have
  # programs: /usr/lib/ipxe      # iPXE's *.efi binaries, for machines that boot over HTTP
  dnsmasq: { mode: proxy, interface: eth0, subnet: 10.0.20.0, tftpRoot: /srv/tftp }    # lightsout dnsmasq

snapshots:                       # etcd snapshots
  to: ./snapshots                # or an S3-compatible bucket:
  # to: { s3: { endpoint: "http://10.0.10.5:3900", bucket: etcd, region: garage, accessKey: GK31c2f218, secretKey: "${env:S3_SECRET_KEY}" } }
  schedule: "0 */6 * * *"
  keep: { last: 7, daily: 7, weekly: 4 }
# timezone: Europe/Berlin        # for schedules and quiet hours; default UTC
# quiet: 22:00-07:00             # no drill or upgrade starts; or a list: ["16:00-09:00", "Fri 12:00-Mon 09:00"]
# watts: { limit: 2800, price: 0.27 }             # a machine stays off if total peak draw would exceed the limit; also perRack

storage:
  replicated: auto               # checked before a machine is taken out of service: auto, ceph, longhorn or none
  # No machine is shut down while it holds an iSCSI session (docs/concepts/draining.md#storage-gates):
  # truenas: { address: 10.0.10.2, user: lightsout, key: "${env:TRUENAS_KEY}" }
upgrade:
  soak: 10m                      # how long a canary must stay healthy
  within: 30m                    # timeout for each machine
  maxUnavailable: 1              # workers unavailable at once, or a percentage such as 10%; pools can override it
  # With propose: true, changing the version proposes a rollout for approval (docs/how-to/upgrades.md#upgrade-from-git).
coldStart: { pools: [], stagger: 15s }            # the order of pools after a power failure; the time between machines limits inrush current
# ups:                           # shuts pools down on battery, and brings them back: docs/how-to/power-failures.md#ups-shutdown
#   eaton: { server: 10.0.10.2, off: [{ pools: [general], after: 2m }], back: { after: 5m, charge: 50% } }
# alertmanager:                  # docs/how-to/events.md#alerts
#   url: http://10.0.10.6:9093   # silences a machine's alerts during planned actions and sleep
#   alerts: { KubeNodeUnreachable: node-lost }    # Lightsout verifies each alert before it acts
# webhooks: { ci: { secret: "${env:CI_WEBHOOK_SECRET}", events: [scale-up-requested] } }
drift: { schedule: "@daily", repair: [] }         # repair: [labels, taints] corrects these without approval
serving: report                  # kubelet serving certificates: report, or approve what Talos confirms (rbac-approve.yaml)
# autoscaler: { listen: 127.0.0.1:8086 }          # cluster-autoscaler manages the pools that have scale set (docs/how-to/scaling.md#cluster-autoscaler)
# nats: { servers: ["tls://nats.home.example:4222"], operatorEvents: true, feed: true }   # docs/how-to/events.md#nats
# mqtt: { url: "mqtts://broker.home.example", user: lightsout, password: "${env:MQTT_PASSWORD}" }   # docs/how-to/events.md#home-assistant
# bmcEvents: { listen: 10.0.10.2:7482, key: "${env:BMC_EVENTS_KEY}" }   # creates a subscription on each BMC (docs/how-to/bmcs.md#bmc-events)
# cni: { manifests: [./cilium.yaml] }             # for a new cluster; or { command: [./install-cni.sh] }

defaults:                        # default settings for all machines
  pool: general
  talos:
    schematic: { customization: {} }              # the full schematic, as for the Image Factory, or its id
                                                  # with an id, list the schematic's kernel arguments in kernelArgs
    # extensions: [siderolabs/intel-ucode]        # short form of a schematic with only these
    # patches: [./talos/all.yaml]                 # applied in this order: defaults, pool, machine
    # netboot: pxe               # or http, media, first: how a machine boots from the network
    # diskBoot: auto             # or exit, exit-1, sanboot: how iPXE hands over to the local disk
    # unchecked: [machine.features.newKey]   # leave these keys to Talos to validate
    # follow: true               # another tool owns the configuration and the versions
    # dhcpHostname: true         # the DHCP server sends host names
  bmc:
    user: lightsout              # a separate account; the operator role is enough for power
    # address: <name>.bmc.lan    # <name>, <rack> and <pool> are replaced for each machine, in all strings here and in pools

pools:
  gpu:
    # trust: ask                 # once you are satisfied with what observe mode reports
    bootTime: 12m                # time from power on to Ready; large machines take long to check their memory
    # offFor: 30s                # minimum off time during a power cycle; default 10s
    patience: 15m
    # scale: { min: 1 }          # one stays awake; the others sleep until a pod needs them (docs/how-to/scaling.md#scale-on-demand)
    talos:
      schematic:
        customization:
          systemExtensions:
            officialExtensions: [siderolabs/nvidia-container-toolkit-lts, siderolabs/nvidia-open-gpu-kernel-modules-lts]
      modules: [nvidia, nvidia_uvm, nvidia_drm, nvidia_modeset]
      labels: { example.com/gpu: present }
      taints: { nvidia.com/gpu: "present:NoSchedule" }

# columns:                       # for a CSV file: maps other column names to machine keys
#   Asset tag: serial
#   Role: ignore

machines:                        # or, for many, a CSV file with these keys as columns:  machines: ./machines.csv
  # A control plane. Only one at a time goes down, and only while etcd keeps a healthy majority without it.
  cp-01:
    role: control-plane
    uuid: 4c4c4544-0043-3010-8052-b4c04f564231      # dmidecode -s system-uuid
    serial: C0R10V1
    macs: [b0:7b:25:aa:01:01]
    address: 10.0.20.11
    rack: a
    domains: [switch:tor-1, pdu:a]                  # the switches and PDUs that it depends on, for the storm guard
    talos:
      disk: { serial: S6B0NL0T501234 }              # talosctl get disks -o yaml; names such as /dev/sda change
      # config: ./clusterconfig/home-cp-01.yaml     # a base for this machine only, from talhelper: lightsout import talhelper
    bmc:
      kind: redfish
      address: 10.0.10.11
      password: ${env:CP_01_BMC_PASSWORD}

  # HP EliteDesk: no out-of-band control. Lightsout cordons and drains it, and asks you to power it on or off.
  # With Intel AMT set up, which shares the machine's address (docs/how-to/power-methods.md#intel-amt):
  #   bmc: { kind: amt, user: admin, password: "${env:AMT_PASSWORD}" }
  desk-01:
    serial: CZC8257XNL
    macs: [c4:65:16:aa:02:01]
    address: 10.0.20.21
    domains: [switch:tor-1]
    bmc: { kind: none }

  # Dell R740 with iDRAC 9. Its self-signed certificate is pinned on first contact (trust on first use).
  r740-01:
    pool: gpu
    uuid: 4c4c4544-0056-3510-8033-b7c04f4a4e32
    serial: 7V53JN2
    macs: ["e4:43:4b:aa:03:01", "e4:43:4b:aa:03:02"]
    node: talos-r740-01          # the Kubernetes Node, if its name differs
    address: 10.0.20.31
    gpus: 2
    gpuFaults: cold-cycle        # most disruptive repair allowed: report, reboot, cold-cycle, mains; or { upTo, wait, soak, lemon }
    repair: reboot               # most disruptive repair when unhealthy: report, restart, reboot, power-cycle
    rack: a
    domains: [switch:tor-1, pdu:a, pdu:b]
    talos:
      disk: { wwid: eui.0025385b21404321 }
    bmc:
      kind: redfish
      address: 10.0.10.31
      password: ${env:R740_01_BMC_PASSWORD}
      tls: { trustOnFirstUse: true }     # or: { ca: ./bmc-ca.pem }, { pin: <sha-256> }; old iDRACs: legacy: true
    # mains:                     # the outlets that power it: shelly, tasmota, homeassistant, apc, apc-rpdu, raritan, command (docs/how-to/power-methods.md#plugs-and-pdus)
    #   - { kind: apc, address: 10.0.30.2, outlet: 5, community: "${env:PDU_COMMUNITY}" }
    #   - { kind: apc, address: 10.0.30.3, outlet: 5, community: "${env:PDU_COMMUNITY}" }

  # A Supermicro workstation over IPMI. The board's uuid is a placeholder, so serial and MAC identify it.
  ws-01:
    pool: gpu
    serial: S348084X8423456
    macs: [3c:ec:ef:aa:04:01]
    address: 10.0.20.41
    gpus: 4
    pet: true                    # irreplaceable: Lightsout asks for approval before disrupting it
    bmc:
      kind: ipmi
      address: 10.0.10.41
      user: ADMIN
      password: ${env:WS_01_BMC_PASSWORD}
      cipherSuite: 17            # without this key, Lightsout tries 17, then 3
      spacing: 200ms             # minimum time between two requests

  # A virtual machine that can be created again at any time.
  vm-01:
    uuid: 9b0c1c5e-5d0f-4a6e-8c93-0d0a5d7c2f11
    macs: [52:54:00:aa:05:01]
    address: 10.0.20.51
    bootTime: 2m
    # bmc: { kind: proxmox, address: 10.0.10.50, vmid: 101, user: "lightsout@pve!power", password: "${env:PROXMOX_TOKEN}" }
    # bmc: { kind: wol, address: 10.0.20.255 }     # for a box that has only Wake-on-LAN (docs/how-to/power-methods.md#wake-on-lan)
    # alive: tcp:22              # liveness check when there is no cluster; or ping, or a URL
    disposable: true             # may be wiped without approval
