package pipeline

import (
	"regexp"
	"slices"
	"strings"
)

// aroundAddress lists what to remove from a connection URL, in order. Drivers accept unescaped
// punctuation in passwords, so neither the first ? nor the last @ is a reliable delimiter.
var aroundAddress = []*regexp.Regexp{
	regexp.MustCompile(`(?i)[?&][\w.-]*password=.*`), // it may contain @
	regexp.MustCompile(`^[^:]*://([^/]*@)?`),         // the scheme, and credentials that may contain ?
	regexp.MustCompile(`\?([\w.-]+=.*|[^@]*)$`),      // the query
	regexp.MustCompile(`^.*@`),                       // credentials that contain /
}

// locator matches the URL parameters that select a server or database.
var locator = regexp.MustCompile(`^(host|port|dbname|service|socket)=[\w.,:/%-]*$`)

// addressOf returns the hosts, path and locators of a connection URL. The result is stored and logged.
func addressOf(url string) string {
	_, query, _ := strings.Cut(url[strings.LastIndexByte(url, '@')+1:], "?")
	locators := slices.DeleteFunc(strings.Split(query, "&"), func(p string) bool { return !locator.MatchString(p) })
	slices.Sort(locators)
	for _, part := range aroundAddress {
		url = part.ReplaceAllString(url, "")
	}
	if len(locators) > 0 {
		url += "?" + strings.Join(locators, "&")
	}
	return url
}
