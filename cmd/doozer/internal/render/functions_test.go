package render

import (
	"io"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

func execute(t *testing.T, action string) (string, error) {
	r, err := newRenderer("{{"+action+"}}", io.Discard)
	assert.Equal(t, nil, err)
	r.sources = sources{
		{Path: "/s/db/1"}, {Path: "/s/db/2/x"}, {Path: "/s/l.line/1", Session: "A"},
		{Path: "/s/port", Body: []byte("80\n")}, {Path: "/s/web/1"},
	}
	text, err := r.render(t.Context())
	return string(text), err
}

func TestFunctions(t *testing.T) {
	for action, want := range map[string]string{
		`get "/s/port" | add 1`:                  "81",
		`subtract 2 5`:                           "3",
		`divide 2 -7`:                            "-3",
		`divide 2.0 7`:                           "3.5",
		`add 0.1 "0.2"`:                          "0.3",
		`add " 010 " "+08"`:                      "18",
		`multiply 1.5 2000000000`:                "3000000000",
		`multiply 0.5 6 | divide 2`:              "1.5",
		`add 1 "9007199254740992"`:               "9007199254740993",
		`add (parseJSON "1.5") (parseJSON "2")`:  "3.5",
		`eq (add 1 "2") 3`:                       "true",
		`lt (add 1 ".5") 2.0`:                    "true",
		`" aB " | trimSpace | toUpper`:           "AB",
		`"A.B.C" | toLower | replaceAll "." "_"`: "a_b_c",
		`base64Decode "AP+\nA"`:                  "\x00\xff\x80",

		`range dirs "s/"}}{{.Name}}:{{len (files .Path)}} {{end`: "db:2 web:1 ",
		`range dirs "/"}}{{.Path}}{{end`:                         "/s",
		`range dirs "/s"}}{{.}} {{printf "/%s " .}}{{end`:        "db /db web /web ",
		`join "," (dirs "/s")`:                                   "db,web",
		`printf "%s 100%%! %0*d" "%!d" 3 (add 0 "7")`:            "%!d 100%! 007",
		`printf "%T" (parseJSON "[1]")`:                          "[]interface {}",
		`parseJSON "[\"a\",\"b\"]" | printf "%q"`:                `["a" "b"]`,
		`printf "%.2f" (parseJSON "1.5" | multiply 1.0)`:         "1.50",
		`printf "%.2f" ("2" | multiply 1.0)`:                     "2.00",
		`printf "%.0f%s" (multiply 0.75 8) (parseJSON "null")`:   "6",
		`print 1 2 (urlquery "a b") (html "<")`:                  "1 2a+b&lt;",
		`len (ls "/s")}} {{len (files "/s")`:                     "1 4",
		`keyOrDefault "/s/db/1" "x"`:                             "",
		`if get "/s/none" ""}}a{{else}}b{{end`:                   "b",
		`or (get "/s/db/1" "") "x"`:                              "x",
		`len (dirs "/s/port")`:                                   "0",
	} {
		text, err := execute(t, action)
		assert.Equal(t, []any{want, nil}, []any{text, err}, action)
	}
}

func TestFunctionsRefuseBadArguments(t *testing.T) {
	for want, actions := range map[string][]string{
		"not a number": {
			`add 1 ""`, `add "ten" 1`, `add 1 "NaN"`, `add 1 "0x10"`, `add 1 "1/2"`, `add 1 true`, `add 1 nil`,
			`add 1 (parseJSON "null")`, `add 1 "1e"`,
		},
		"at most 400 digits": {`add 1 "1e9999"`, `add 1 "1e999999999"`, `add 1 "` + strings.Repeat("1", 401) + `"`},
		"a file is not text": {`range ls "/s"}}{{.}}{{end`, `join "," (files "/s")`, `range ls "/s"}}{{printf "/%s" .}}{{end`},
		"a list is not text": {
			`dirs "/s"`, `split "," "a,b"`, `parseJSON "[1]"`, `join "," (parseJSON "[[1]]")`, `get "/s/none" (ls "/s")`,
			`print (ls "/s")`, `println (ls "/s")`, `html (ls "/s")`, `js (ls "/s")`, `urlquery (ls "/s")`,
		},
		"an object is not text": {`parseJSON "{}"`},
		"there is none":         {`printf "%v" (index (parseJSON "{}") "a")`},
		"can't print":           {`.`, `print .`},
		"do not fit": {
			`printf "%d" "80"`, `printf "%d" "%!"`, `printf "%s" 1`, `printf "%s"`, `printf "a" 1`, `printf "5%"`,
			`printf "%d" (multiply 0.5 3)`, `printf "%d" (parseJSON "null")`,
		},
		"by zero":        {`divide 0 1`, `divide "0.0" 1.5`},
		"64 bits":        {`add 1 9223372036854775807`, `multiply 2 "1e999"`},
		"illegal base64": {`base64Decode "!"`},
		"/s/*":           {`dirs "/s/*"`},
	} {
		for _, action := range actions {
			_, err := execute(t, action)
			assert.T(t, err != nil && strings.Contains(err.Error(), want), action, err)
		}
	}
}

func TestMissingFieldCanBeComparedButNotPrinted(t *testing.T) {
	const missing = `$m := index (parseJSON "{}") "backup"}}{{`
	for action, want := range map[string]string{
		`if eq (print $m) "true"}}a{{else}}b{{end`:          "b",
		`$text := printf "%v" $m}}{{eq $text "<nil>"`:       "true",
		`print $m | toLower | trimSpace | ne "true"`:        "true",
		`eq (print (parseJSON "true")) "true"`:              "true",
		`print "<nil>" | toUpper | replaceAll "NIL" "text"`: "<text>",
	} {
		text, err := execute(t, missing+action)
		assert.Equal(t, []any{want, nil}, []any{text, err}, action)
	}
	for _, use := range []string{
		`.`, `print "a" .`, `printf "%s" .`, `printf .`, `html .`, `urlquery .`, `toJSON .`, `toUpper .`, `slice . 1`, `or . 1`,
		`default . ""`, `replaceAll "a" . "a"`, `split "," . | join ","`, `get "/s/none" .`, `keyOrDefault "/s/none" .`,
	} {
		text, err := execute(t, missing+`with print $m}}{{`+use+`}}{{end`)
		assert.NotEqual(t, nil, err, use, text)
	}
}
