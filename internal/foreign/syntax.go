package foreign

import (
	"bytes"

	"go.yaml.in/yaml/v3"
)

// CheckSyntax returns the first mistake in a text of YAML or TOML, with its line. It accepts what only an import
// refuses, such as a list, several documents or the tags of another program. It finds no mistake in other formats.
func CheckSyntax(format Format, text []byte) error {
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	switch format {
	case YAML:
		documents, err := yamlDocuments(text)
		if err != nil {
			return yamlError(err, text)
		}
		return checkUniqueKeys(&yaml.Node{Content: documents})
	case TOML:
		c := tomlConverter{lines: lineCounter{text: text}}
		_, err := c.document(text)
		return err
	}
	return nil
}

// checkUniqueKeys finds a repeated key, which is often the only sign of a wrong indentation. It expands no alias.
func checkUniqueKeys(n *yaml.Node) error {
	lines := map[[2]string]int{}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Kind == yaml.ScalarNode && child.Tag != "!!merge" {
			key := [2]string{child.Tag, child.Value}
			if first, exists := lines[key]; exists {
				return errorAt(child.Line, "%s is in line %d already", excerpt(child.Value), first)
			}
			lines[key] = child.Line
		}
		if err := checkUniqueKeys(child); err != nil {
			return err
		}
	}
	return nil
}
