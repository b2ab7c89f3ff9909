import type { Msg } from "@nats-io/transport-node";

/** What `lightsout token` creates. */
const tokenForm = /lo_[\w-]{43}(?![\w-])/g;
/** A shorter value would match ordinary text. */
const minTokenLength = 8;

/** The token of a message. */
export interface MessageToken {
  /** The `Authorization` header. Several are joined, as in HTTP, and are then invalid. */
  readonly authorization: string | undefined;
  /** Replaces this token, and anything in the form of a token. */
  hide(text: string): string;
}

/** Reads the token from the headers of a message. */
export function readToken(headers: Msg["headers"]): MessageToken {
  const values = [...(headers ?? [])].flatMap(([name, all]) => (name.toLowerCase() === "authorization" ? all : []));
  const token = values[0]?.replace(/^\S+ +/, "") ?? "";
  return {
    authorization: values.length > 0 ? values.join(", ") : undefined,
    hide(text) {
      const hidden = text.replace(tokenForm, "(hidden)");
      return token.length < minTokenLength ? hidden : hidden.replaceAll(token, "(hidden)");
    },
  };
}
