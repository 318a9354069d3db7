// The address of chat/service.mjs. `./dev demo` writes another one into its copy of this file.
export const kLoginService = "http://127.0.0.1:8000/";
