pools:
  training: { gpus: 8, domains: ["pdu:Rack East"] }
machines:
  - name: cp-1
    role: control-plane
    rack: na
    serial: 0012
    uuid: 6513270E-269E-4D37-B2A7-4DE452E6B438
    macs: [B0-7B-25-00-01-01]
    bmc: { kind: redfish, address: 10.9.0.1, user: lightsout, password: "${env:BMC_PASSWORD}" }
  - { name: gpu-1, pool: training, rack: no, address: 10.0.0.2, pet: true }
