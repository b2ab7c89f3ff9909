// `lightsout`: the sources in a checkout, and dist/ in an installed package. The nearest package.json decides.
export * from "#public/mod";
