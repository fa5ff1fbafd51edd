# Prints the headings, the code blocks and the names of their files, and empty lines for the rest.
/^```/ { fenced = !fenced }
{ print (fenced || /^(```|#|    |`[^ ]*`:$)/) ? $0 : "" }
