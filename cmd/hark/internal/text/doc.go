// Package text is the catalogue of the messages that the hark command prints,
// in English and in Chinese. It also aligns texts and makes them safe to print
// on a terminal.
//
// A Message holds both languages, and Lang.Say fills in its placeholders. The
// compiler cannot check those, so tests do: both languages must have the same
// placeholders, and a call that names a message and its placeholders literally
// must give exactly these.
//
// A message whose name begins with Try is a hint. It is printed after "try: ",
// below an error or a warning. If a message advises a kubectl command, {flags}
// repeats the user's connection flags; see cmdutil.Env.KubectlFlags.
//
// Some output is not in the catalogue:
//
//   - The help of a flag is next to its definition.
//   - Errors that kubectl also has keep kubectl's words in both languages,
//     because people search for them.
//   - The field names of JSON and YAML documents, and words of the Kubernetes
//     API such as event types, are not translated.
package text
