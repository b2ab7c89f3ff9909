machines:
  - { name: web-1, serial: "7654321.0", rack: =H2+R07 }
