/** An instance of a class: its properties in order. `className` names a subclass; an object is XML that is ready. */
export type Instance = Readonly<Record<string, string | number | boolean | readonly (string | number)[] | { readonly xml: string }>>;

const schemas: Readonly<Record<string, string>> = {
  CIM: "http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/",
  AMT: "http://intel.com/wbem/wscim/1/amt-schema/1/",
  IPS: "http://intel.com/wbem/wscim/1/ips-schema/1/",
};
const addressing = "http://schemas.xmlsoap.org/ws/2004/08/addressing";
const namespaces = [
  'xmlns:a="http://www.w3.org/2003/05/soap-envelope"',
  `xmlns:b="${addressing}"`,
  'xmlns:c="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd"',
  'xmlns:g="http://schemas.xmlsoap.org/ws/2004/09/enumeration"',
].join(" ");

export const uriOf = (className: string): string => `${schemas[className.slice(0, 3)]}${className}`;

/** A property that refers to another instance. */
export function reference(className: string, keys: Readonly<Record<string, string>>): { readonly xml: string } {
  const selectors = Object.entries(keys).map(([name, value]) => `<c:Selector Name="${name}">${value}</c:Selector>`);
  const parameters = `<c:ResourceURI>${uriOf(className)}</c:ResourceURI><c:SelectorSet>${selectors.join("")}</c:SelectorSet>`;
  return { xml: `<b:Address>${addressing}/role/anonymous</b:Address><b:ReferenceParameters>${parameters}</b:ReferenceParameters>` };
}

/** @param element default: the name of the class */
export function written(className: string, { className: subclass = className, ...properties }: Instance, element = subclass): string {
  const inner = Object.entries(properties).flatMap(([name, values]) =>
    [values].flat().map((value) => {
      const xml = typeof value === "object" && "xml" in value ? value.xml : String(value).replaceAll("&", "&amp;").replaceAll("<", "&lt;");
      return `<h:${name}>${xml}</h:${name}>`;
    }),
  );
  return `<h:${element} xmlns:h="${uriOf(String(subclass))}">${inner.join("")}</h:${element}>`;
}

/** The envelope of a response. */
export function envelope(request: { action: string; id: string; resource: string }, body: string): string {
  const header = [
    `<b:To>${addressing}/role/anonymous</b:To><b:RelatesTo>${request.id}</b:RelatesTo>`,
    `<b:Action a:mustUnderstand="true">${request.action}Response</b:Action>`,
    `<b:MessageID>uuid:00000000-8086-8086-8086-000000000001</b:MessageID><c:ResourceURI>${request.resource}</c:ResourceURI>`,
  ].join("");
  return `<?xml version="1.0" encoding="UTF-8"?><a:Envelope ${namespaces}><a:Header>${header}</a:Header><a:Body>${body}</a:Body></a:Envelope>`;
}

/** The body of a fault. */
export const fault = (subcode: string, reason: string): string =>
  `<a:Fault><a:Code><a:Value>a:Sender</a:Value><a:Subcode><a:Value>b:${subcode}</a:Value></a:Subcode></a:Code><a:Reason><a:Text xml:lang="en-US">${reason}</a:Text></a:Reason></a:Fault>`;
