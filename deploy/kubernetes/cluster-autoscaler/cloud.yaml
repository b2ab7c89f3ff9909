# The file that --cloud-config names. Write the address of autoscaler.listen; the certificate of Lightsout must name it.
address: 10.1.0.5:8086
cert: /etc/lightsout/client.pem
key: /etc/lightsout/client.key
cacert: /etc/lightsout/ca.pem
grpc_timeout: 5s
