package node

import (
	"cmp"
	"fmt"
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/admin/view/syntax"
	"github.com/firnlog/firn/internal/testing/golden"
)

// The test takes the routes of a whole node, because several packages contribute them.
func TestTheHTTPReferenceIsCurrent(t *testing.T) {
	const (
		name   = "../docs/reference/http-api.md"
		marker = "<!-- `make references` generates the rest of this page from the route tables and admin/view. -->\n"
	)
	var routes []call.Route
	synctest.Test(t, func(t *testing.T) {
		routes = startAuditedNode(t, "firn.http.pprof=true").front.admin.Table()
	})
	golden.CheckPart(t, name, marker, "", linkDocuments(t, routeReference(t, routes)+documentReference(t)))
}

// routeReference returns a table of the routes, sorted by path.
func routeReference(t *testing.T, routes []call.Route) string {
	permissions := map[call.Permission]string{
		call.Public: "none", call.DescribeCluster: "Describe on the cluster", call.AlterCluster: "Alter on the cluster",
		call.ReadTopic: "Read on the topic",
	}
	routes = slices.DeleteFunc(routes, func(route call.Route) bool { return route.Pattern == "/" }) // unknown paths
	path := func(route call.Route) string { return route.Pattern[strings.Index(route.Pattern, "/"):] }
	slices.SortStableFunc(routes, func(a, b call.Route) int { return strings.Compare(path(a), path(b)) })
	var page strings.Builder
	page.WriteString("\n## Routes\n\n| Route | Permission | Description |\n|---|---|---|\n")
	for _, route := range routes {
		checked := permissions[route.Permission]
		if route.Description == "" || (checked == "") == (route.Needs == "") {
			t.Errorf("%s must have a Description, and Needs if and only if its handler checks the permission", route.Pattern)
		}
		fmt.Fprintf(&page, "| `%s` | %s | %s |\n", strings.TrimSuffix(route.Pattern, "{$}"), cmp.Or(checked, route.Needs),
			route.Description)
	}
	return page.String()
}

// documentReference returns a section for each type of admin/view.
func documentReference(t *testing.T) string {
	declarations, err := syntax.Read("../admin/view")
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	page.WriteString("\n## Documents\n")
	for _, d := range declarations {
		if d.Type == nil {
			continue
		}
		structure, ok := d.Type.(*ast.StructType)
		if !ok {
			t.Fatalf("%s is not a struct", d.Name)
		}
		fields, err := syntax.Fields(structure)
		if err != nil {
			t.Fatalf("%s: %v", d.Name, err)
		}
		fmt.Fprintf(&page, "\n### %s\n\n%s\n\n| Field | Type | Description |\n|---|---|---|\n", d.Name, d.Doc)
		for _, field := range fields {
			kind, doc := jsonType(t, field.Type), strings.TrimSuffix(field.Doc, ".")
			if field.Quoted {
				kind = "digits"
			}
			if field.Optional {
				kind += ", optional"
			}
			if doc != "" {
				doc = strings.ToUpper(doc[:1]) + doc[1:] + " "
			}
			fmt.Fprintf(&page, "| `%s` | %s | %s|\n", field.Name, kind, doc)
		}
	}
	return page.String()
}

// jsonType returns the page's name for a Go type.
func jsonType(t *testing.T, expression ast.Expr) string {
	switch e := expression.(type) {
	case *ast.Ident:
		if e.IsExported() {
			return "[" + e.Name + "]"
		}
		names := map[string]string{"string": "string", "bool": "boolean", "int": "number", "float": "number"}
		if name, ok := names[strings.TrimRight(e.Name, "0123456789")]; ok {
			return name
		}
	case *ast.StarExpr:
		return jsonType(t, e.X) + " or null"
	case *ast.ArrayType:
		if element, ok := e.Elt.(*ast.Ident); ok && element.Name == "byte" {
			return "base64 string"
		}
		return "array of " + jsonType(t, e.Elt)
	case *ast.MapType:
		return "map of " + jsonType(t, e.Value)
	}
	t.Fatalf("no JSON type for %v: add one to jsonType", expression)
	return ""
}

// linkDocuments turns each [Name] into a link to that document's section.
func linkDocuments(t *testing.T, page string) string {
	return regexp.MustCompile(`\[[A-Z]\w+\]`).ReplaceAllStringFunc(page, func(link string) string {
		name := strings.Trim(link, "[]")
		if !strings.Contains(page, "\n### "+name+"\n") {
			t.Errorf("admin/view has no document %s", name)
		}
		return link + "(#" + strings.ToLower(name) + ")"
	})
}
