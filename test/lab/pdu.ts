import { createSocket } from "node:dgram";
import { once } from "node:events";
import snmp from "net-snmp";
import type { OutletDevice, SimulatedRelay } from "./outlet-relay.ts";

const apc = "1.3.6.1.4.1.318.1.1";
const raritan = "1.3.6.1.4.1.13742.6";

/** The objects of each family, from PowerNet-MIB and PDU2-MIB. Pairs are the values for off and on. */
const families = {
  apc: {
    serial: `${apc}.26.2.1.9.1`,
    command: [`${apc}.26.9.2.4.1.5`, [2, 1]],
    values: (n: number, relay: SimulatedRelay, delay: () => number) => ({
      [`${apc}.26.9.2.3.1.5.${n}`]: () => (relay.isOn() ? 2 : 1),
      [`${apc}.26.9.4.3.1.7.${n}`]: () => Math.round(relay.watts()),
      [`${apc}.12.3.4.1.1.4.${n}`]: delay,
    }),
  },
  "apc-rpdu": {
    serial: `${apc}.12.1.6.0`,
    command: [`${apc}.12.3.3.1.1.4`, [2, 1]],
    values: (n: number, relay: SimulatedRelay, delay: () => number) => ({
      [`${apc}.12.3.5.1.1.4.${n}`]: () => (relay.isOn() ? 1 : 2),
      [`${apc}.12.3.4.1.1.4.${n}`]: delay,
    }),
  },
  raritan: {
    serial: `${raritan}.3.2.1.1.4.1`,
    command: [`${raritan}.4.1.2.1.2.1`, [0, 1]],
    values: (n: number, relay: SimulatedRelay) => ({
      [`${raritan}.4.1.2.1.3.1.${n}`]: () => (relay.isOn() ? 7 : 8),
      [`${raritan}.5.4.3.1.4.1.${n}.5`]: () => Math.round(relay.watts() * 10),
      [`${raritan}.3.5.4.1.7.1.${n}.5`]: () => 1,
    }),
  },
} as const;

export type PduFamily = keyof typeof families;

/** What the library's agent gives to the handler of an object. */
interface MibRequest {
  readonly instanceNode: { value: unknown };
  readonly commitSet?: boolean;
  readonly setValue?: unknown;
  done(): void;
}

export interface SimulatedPdu {
  readonly port: number;
  /** Every datagram that has arrived. */
  readonly datagrams: readonly Buffer[];
  /** From now on it answers SNMP v3 with a report that it does not know the user. */
  removeUser(): void;
  close(): Promise<void>;
}

/** Starts a PDU. Its password is its community, and the password of the user `lightsout` (SHA and AES); default `private`. */
export async function startPdu(family: PduFamily, device: OutletDevice): Promise<SimulatedPdu> {
  const { address, faults, id, password = "private", relays, settings } = device;
  const { command, serial, values } = families[family];
  const socket = createSocket("udp4");
  const datagrams: Buffer[] = [];
  let loses = false;
  const wire = {
    bind: () => socket.bind(0, address),
    on: (event: string, listener: (...given: unknown[]) => void) =>
      event === "message" &&
      socket.on(event, (packet, from) => {
        if (datagrams.push(Buffer.from(packet)) > 1000) datagrams.shift();
        if (!faults.offline) listener(packet, from);
      }),
    send(packet: Buffer, _offset: number, _length: number, port: number, to: string) {
      if (!loses) socket.send(packet, port, to);
      loses = false;
    },
  };
  const engineID = `${family === "raritan" ? "800035ae" : "8000013e"}03${id}`;
  const agent = snmp.createAgent({ engineID, dgramModule: { createSocket: () => wire } }, () => undefined);
  const mib = agent.getMib();
  const serve = (oid: string, read: () => number | string, write?: (value: unknown) => void) => {
    const handler = (request: MibRequest) => {
      if (request.commitSet) write?.(request.setValue);
      request.instanceNode.value = read();
      request.done();
    };
    // Each value is served as a scalar whose instance has this OID. Lightsout walks no tables.
    const valueType = typeof read() === "number" ? snmp.ObjectType.Integer : snmp.ObjectType.OctetString;
    const maxAccess = snmp.MaxAccess[write ? "read-write" : "read-only"];
    const provider = { name: oid, type: snmp.MibProviderType.Scalar, scalarType: valueType, maxAccess, handler };
    Object.assign(mib.addNodesForOid(oid), { value: read(), valueType, getAncestorProvider: () => ({ provider }) });
  };

  const [commandOid, [off, on]] = command;
  serve(serial, () => id);
  for (const [index, relay] of relays.entries()) {
    const delay = () => (settings.afterOutage === "off" ? -1 : 0);
    for (const [oid, read] of Object.entries(values(index + 1, relay, delay))) serve(oid, read);
    const write = (value: unknown) => {
      if (value === on || value === off) relay.order(value === on);
      loses = faults.losesAnswers;
    };
    serve(`${commandOid}.${index + 1}`, () => (relay.isOn() ? on : off), write);
  }
  const logins = agent.getAuthorizer();
  const keys = { authProtocol: snmp.AuthProtocols.sha, authKey: password, privProtocol: snmp.PrivProtocols.aes, privKey: password };
  logins.addUser({ name: "lightsout", level: snmp.SecurityLevel.authPriv, ...keys });
  logins.addCommunity(password);
  const removeUser = () => logins.deleteUser("lightsout");
  await once(socket, "listening");
  return { port: socket.address().port, datagrams, removeUser, close: () => new Promise((closed) => socket.close(closed)) };
}
