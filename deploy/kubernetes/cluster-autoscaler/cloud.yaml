# Pass this file to --cloud-config. Set the address to autoscaler.listen; Lightsout's certificate must be valid for it.
address: 10.1.0.5:8086
cert: /etc/lightsout/client.pem
key: /etc/lightsout/client.key
cacert: /etc/lightsout/ca.pem
grpc_timeout: 5s
