/** A person's name for a sentence. Whoever gives orders on Lightsout's own host without a token is stored as `local`. */
export const personText = (name = "somebody"): string => (name === "local" ? "the local user" : name);
